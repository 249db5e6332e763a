/** The note that is shown next to each copy that is kept after a restore. */
export const keptNote = 'kept since the restore, without failover: see musterctl accept';
