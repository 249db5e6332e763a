import type { RecordChange } from '@muster/core';

export type RecordChangeOf<T extends RecordChange['type']> = Extract<
  RecordChange,
  { readonly type: T }
>;

/** The fields that all events have, with the values for "none" or "not known". */
export const defaultEventFields = { time: null, unit: null, machine: null, by: null, reason: null };
