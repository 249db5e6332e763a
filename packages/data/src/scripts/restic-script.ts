import restic from './restic.sh' with { type: 'text' };

/** Defines bash functions such as `says_no_repository`, for the scripts of other packages. */
export const resticScript: string = restic;
