import type { Outside } from '@muster/lab/fixtures/outside';
import type { Product, ProductName } from './product.ts';

export const fullSizes = {
  samples: 5,
  starts: 20,
  group: 20,
  many: 300,
  // A rolling update has at most this many instances.
  mostRolled: 10,
  settleMs: 40_000,
  // Both products do some work every 10 s, so a span is a multiple of that.
  restMs: 20_000,
};
export const shortSizes = { ...fullSizes, samples: 3, mostRolled: 2 };
export const quickSizes = {
  samples: 1,
  starts: 3,
  group: 4,
  many: 12,
  mostRolled: 10,
  settleMs: 4000,
  restMs: 4000,
};
export type Sizes = Readonly<typeof fullSizes>;

/** A row of the table. Less is better in each. */
export interface Figure {
  readonly what: string;
  readonly isMusterOnly?: true;
  /** The row has at most this many samples of each product. */
  readonly samples?: Readonly<Record<ProductName, number>>;
}

export interface Scene {
  readonly product: Product;
  readonly outside: Outside;
  readonly record: (figure: Figure, value: number) => void;
}

/** Rows that are measured together. */
export interface Part {
  readonly figures: Readonly<Record<string, Figure>>;
  /** Each sample needs an empty cluster. Otherwise only the first does, and one after a failure. */
  readonly isSingleUse?: true;
  /** This replaces the run's number of samples. */
  readonly samples?: number;
  /** Sets an empty cluster up. @returns the function that takes a sample */
  readonly prepare: (scene: Scene) => Promise<() => Promise<void>>;
}
