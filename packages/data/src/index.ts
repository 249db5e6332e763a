export { dataMoveScript } from './scripts/move-script.ts';
export { dataRestoreScript } from './scripts/restore-script.ts';
