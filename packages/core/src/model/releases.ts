import type { Revision } from './unit.ts';

/** The only other release that runs beside this one. */
export const previousRelease = { version: '0.7.0', recordVersion: 24 } as const;

/** Identifies this release in the records of a musterd. It grows by one with each release. */
export const recordVersion = 25;

/**
 * The `format` in the `cluster` key of a new or completely upgraded cluster. All lower ones are read
 * too. Every release distrusts a store with a higher format than its own, so raising it locks the
 * earlier releases out.
 */
export const storeFormat = 2;

/**
 * The release of a musterd that has no presence, as on a server without an agent. It is stored
 * under `version/<machine>` on a lease, until the format is raised.
 */
export interface RunningRelease {
  readonly machine: string;
  readonly version: string;
  readonly recordVersion: number;
  readonly modRevision: Revision;
}

/**
 * Whether no machine of the previous release can take part any more. Until then, the cluster must
 * store and do only what that release understands, so each new option, field and default asks this.
 */
export function isUpgraded({ format }: { readonly format: number }): boolean {
  return format >= storeFormat;
}

/** Whether the musterd that wrote a record is older than the previous release. */
export function isUnsupportedMusterd(record: { readonly recordVersion?: number }): boolean {
  return (record.recordVersion ?? 0) < previousRelease.recordVersion;
}

/** Whether a version is that of a release before the previous one. No release had the number 0.0. */
export function isUnsupportedVersion(version: string): boolean {
  return /^0\.[1-6]\./.test(version);
}
