import { quotaUsageOf } from '@muster/core/confinement/amounts';
import type { QuotaUsage } from '@muster/core/confinement/amounts';
import { hasProjectPrefix } from '@muster/core/confinement/ownership';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ProjectLimits } from '@muster/core/model/limits';
import { diskImageOf, unreservedImageBytes } from '@muster/core/options/disk-max';
import type { DiskImage } from '@muster/core/options/disk-max';
import { previewsInPool } from '@muster/core/projects/previews';
import { formatBytes, pluralize } from '@muster/core/text/quantities';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { unitFilesInUse } from './live-files.ts';

export const quotaResources = ['memoryBytes', 'milliCpus', 'diskBytes', 'units'] as const;
type Sum = (typeof quotaResources)[number];

/** Sums up the quota usage. A unit with several files counts once, with its greatest amounts. */
export function projectQuotaUsage(
  snapshot: ClusterSnapshot,
  project: string,
  files = unitFilesInUse(snapshot, project),
): QuotaUsage {
  const wanted = new Map<string, DiskImage>();
  const parsed = new Map<string, UnitFile>();
  const greatest = new Map<string, Record<Sum, number>>();
  const total = { memoryBytes: 0, milliCpus: 0, diskBytes: 0, units: 0 };
  for (const { name, text } of files) {
    const file = parsed.getOrInsertComputed(text, () => tryParseUnitFile(text) ?? { options: [] });
    const use = { ...quotaUsageOf(name, file) };
    const image = use.diskBytes > 0 ? diskImageOf(file, name) : null;
    if (image && image.bytes >= (wanted.get(name)?.bytes ?? 0)) wanted.set(name, image);
    for (const sum of quotaResources) use[sum] = Math.max(use[sum], greatest.get(name)?.[sum] ?? 0);
    greatest.set(name, use);
  }
  for (const use of greatest.values()) for (const sum of quotaResources) total[sum] += use[sum];
  // Images outlive their units, so a project could otherwise fill a disk by renaming a directory.
  for (const image of [...snapshot.machines.values()].flatMap((each) => each.diskImages ?? [])) {
    const directory = /^\/var\/lib\/private\/([^/]+)/.exec(image.path)?.[1] ?? '';
    if (directory === project || hasProjectPrefix(project, directory))
      total.diskBytes += unreservedImageBytes(image, [...wanted.values()]);
  }
  return total;
}

/** Adds the usage of the other previews to that of a preview or of their pool. */
export function withUsageOfPool(
  snapshot: ClusterSnapshot,
  { project, pool = project }: Pick<ProjectLimits, 'project' | 'pool'>,
  own: QuotaUsage,
): QuotaUsage {
  const total = { ...own };
  for (const preview of previewsInPool(snapshot, pool)) {
    if (preview.project === project) continue;
    const used = projectQuotaUsage(snapshot, preview.project);
    for (const sum of quotaResources) total[sum] += used[sum];
  }
  return total;
}

/** Returns a phrase such as `9G of memory, and its quota is 8G`. */
export function overQuotaPhrase(limits: ProjectLimits, sum: Sum, amount: number): string {
  const bytesOf = (what: string) => [
    `${formatBytes(amount, 'up')} of ${what}`,
    formatBytes(limits[sum] ?? 0, 'down'),
  ];
  const [used, quota] = {
    memoryBytes: bytesOf('memory'),
    diskBytes: bytesOf('disk images'),
    milliCpus: [`${amount / 1000} CPUs`, limits.milliCpus / 1000],
    units: [pluralize(amount, 'unit'), limits.units],
  }[sum];
  return `${used}, and its quota is ${quota}`;
}

/**
 * Returns a message for each resource that a revision would raise above its quota.
 * @param use - the project's usage without the revision, during its rollout, and after it
 */
export function quotaRefusals(
  limits: ProjectLimits,
  { before, during, after }: Readonly<Record<'before' | 'during' | 'after', QuotaUsage>>,
): string[] {
  // A unit that changes its directory leaves an image, which may count only after the rollout.
  const peak = { ...during, diskBytes: Math.max(during.diskBytes, after.diskBytes) };
  return quotaResources
    .filter((sum) => peak[sum] > Math.max(limits[sum] ?? Infinity, before[sum]))
    .map((sum) => {
      const remedy =
        after[sum] > (limits[sum] ?? Infinity)
          ? `${limits.pool === undefined ? '' : 'remove a preview, '}ask for less, or have an admin raise it with "musterctl limits set"`
          : 'old units and files count until they are gone, so first apply what frees room';
      return `${limits.pool ?? limits.project} would have ${overQuotaPhrase(limits, sum, peak[sum])}: ${remedy}`;
    });
}
