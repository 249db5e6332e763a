export { listDiskImages, measureDiskImage } from './disk-images.ts';
export { openUnitDataHost } from './unit-data-host.ts';
