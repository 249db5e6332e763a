import restic from './restic.sh';

/** Defines bash functions such as `says_no_repository`, for the scripts of other packages. */
export const resticScript: string = restic;
