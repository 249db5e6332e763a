import { sourcesWithDigests } from '@muster/core/files/bundle-lines';
import { mayHaveBundles, xFilesSectionName } from '@muster/core/files/bundle-section';
import { hostPathsInUnitFile } from '@muster/core/files/host-paths';
import { optionLineAt } from '@muster/core/files/mounts';
import { fileSourceName, readFileSources } from '@muster/core/files/sources';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry, UnitWrite } from '@muster/core/interfaces/unit-registry';
import { checkFilesOption } from '@muster/core/lint/check-files';
import { checkUnitFile } from '@muster/core/lint/check-unit-file';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { assertNoUnitRefusals, unitRefusal } from '../common/errors.ts';
import type { UnitRefusal } from '../common/errors.ts';

/** The normalised unit file that a unit is about to get. */
export interface NewUnitFile {
  readonly name: string;
  readonly hash: string;
  readonly file: string;
}

export function unitFilesOfWrites(writes: readonly UnitWrite[]): NewUnitFile[] {
  return writes.flatMap(({ name, set }) => (set === null ? [] : { name, ...set }));
}

/**
 * Like `checkUnitFile`, but for a file without `[X-Files]` problems of its sources are only
 * warnings, since an older version may have stored it. `assertSourcesHaveBundles` refuses new ones.
 */
export function checkUnitFileLeniently(
  file: UnitFile,
  name: string,
): ReturnType<typeof checkUnitFile> {
  const check = checkUnitFile(file, name);
  if (check.problems.length === 0) return check;
  if (file.options.some(({ section }) => section === xFilesSectionName)) return check;
  const ofSources = checkFilesOption(file, name).problems;
  const problems = check.problems.filter((each) => !ofSources.includes(each));
  return { ...check, problems, warnings: [...check.warnings, ...ofSources] };
}

/**
 * Refuses unit files that need local files but name no bundle for them. The bundles need not exist
 * yet, so a dry run checks this too. A file that is already stored is always accepted.
 * @throws {UnitsRefusedError}
 */
export function assertSourcesHaveBundles(
  { files }: ClusterSnapshot,
  texts: readonly NewUnitFile[],
): void {
  assertNoUnitRefusals(unboundProblems(texts.filter(({ hash }) => !files.has(hash))));
}

/** Like `assertSourcesHaveBundles`. It reads the cluster only if a text has a problem. */
export async function checkSourcesHaveBundles(
  units: UnitRegistry,
  texts: readonly NewUnitFile[],
): Promise<void> {
  if (unboundProblems(texts).length === 0) return;
  assertSourcesHaveBundles((await units.cluster()).snapshot(), texts);
}

/**
 * Protects the bundles that these unit files name from garbage collection. Call it before giving a
 * unit or a revision a new file. It does nothing for files without bundles.
 * @throws {UnitsRefusedError} with the code `tree-missing`
 */
export async function protectBundlesFromGc(
  units: UnitRegistry,
  texts: readonly NewUnitFile[],
): Promise<void> {
  const naming = texts.filter(({ file }) => mayHaveBundles(file));
  if (naming.length === 0) return;
  const missing = await units.bundles.storeTexts(new Map(naming.map((t) => [t.hash, t.file])));
  if (missing.length === 0) return;
  assertNoUnitRefusals(
    naming.flatMap(({ name, file }) => {
      const digest = missing.find((each) => file.includes(each));
      if (digest === undefined) return [];
      const bound = unitFactsOf(name, file).bundles.find((each) => each.digest === digest);
      const place = bound === undefined ? digest : fileSourceName(bound);
      const reason = `the cluster does not have the files for ${place}: musterctl has to send them first`;
      return unitRefusal(name, 'tree-missing', reason);
    }),
  );
}

/**
 * Makes a write fail if its file and bundles were garbage-collected after `protectBundlesFromGc`.
 */
export function withBundleGcGuard(write: UnitWrite): UnitWrite {
  return mayHaveBundles(write.set?.file ?? '') ? { ...write, needsStoredText: true } : write;
}

function unboundProblems(texts: readonly NewUnitFile[]): UnitRefusal[] {
  const reasons = new Map<string, string | null>();
  return texts.flatMap(({ name, hash, file }) => {
    const reason = reasons.getOrInsertComputed(hash, () => whyUnbound(name, file));
    return reason === null ? [] : unitRefusal(name, 'unit-file', reason);
  });
}

function whyUnbound(name: string, text: string): string | null {
  // Most texts are plain services, and need not be parsed again.
  const file = /^(?:Files=|\[(?:X-Files|Container|Pod)\]$)/m.test(text)
    ? tryParseUnitFile(text)
    : null;
  if (file === null) return null;
  if (mayHaveBundles(text)) {
    if (sourcesWithDigests(file) !== null) return null;
    return `[${xFilesSectionName}] does not have one Tree= for each source of files: remove that section, and let musterctl send the files`;
  }
  // A relative path in [Service] is no source: a client that uploads nothing leaves it to systemd.
  const counts = ({ index }: { index: number }): boolean =>
    file.options[index]?.section !== 'Service';
  const asks =
    file.options.some((option) => option.section === 'X-Fleet' && option.name === 'Files') ||
    hostPathsInUnitFile(file).some((path) => path.isRelative && counts(path));
  if (!asks) return null;
  const [fault] = checkFilesOption(file, name).problems;
  const source = readFileSources(file).sources.find(counts);
  if (fault !== undefined || source === undefined) return fault ?? null;
  return `${optionLineAt(file, source.index)} needs files that were not sent: use musterctl, which uploads them`;
}
