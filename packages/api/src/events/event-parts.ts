import type { RecordChange } from '@muster/core/interfaces/history';

export type RecordChangeOf<T extends RecordChange['type']> = Extract<
  RecordChange,
  { readonly type: T }
>;
