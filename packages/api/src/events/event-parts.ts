import type { RecordChange } from '@muster/core';

export type RecordChangeOf<T extends RecordChange['type']> = Extract<
  RecordChange,
  { readonly type: T }
>;
