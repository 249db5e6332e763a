import sftp from './sftp.sh' with { type: 'text' };

/** Defines the bash function `use_sftp_key`, for the scripts of other packages that run restic. */
export const sftpScript: string = sftp;
