import directories from './directories.sh' with { type: 'text' };
import diskImage from './disk-image.sh' with { type: 'text' };

/** The bash script of `DiskMax=`. disk-image.sh describes its arguments. */
export const diskImageScript = [directories, diskImage].join('\n');

export const diskImageSteps = ['mount', 'grow'] as const;

export type DiskImageStep = (typeof diskImageSteps)[number];
