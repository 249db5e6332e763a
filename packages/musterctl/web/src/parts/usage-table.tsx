import { useRef } from 'preact/hooks';
import { usageBetweenSamples } from '@muster/core/model/usage';
import type { CopyUsage } from '@muster/core/model/usage';
import { formatBytes } from '@muster/core/text/quantities';
import type { UsageBody } from '@muster/protocol/bodies';
import { requestJson } from '../live/requests.ts';
import { sleep } from '../live/waiting.ts';
import { machineName } from '../model/cluster.ts';
import { naturalOrder, shortUnitName } from '../model/text.ts';
import { ShowMoreList } from './controls.tsx';
import { usePage, usePolling } from './hooks.ts';
import { ErrorMessage, SilentMachines, Text } from './text.tsx';

const refreshMs = 2000;
const size = (bytes: number | null) => (bytes === null ? null : formatBytes(Math.round(bytes)));

export const usageFigures = {
  CPU: ({ cpus }) => (cpus === null ? null : `${Math.round(cpus * 100)}%`),
  memory: (copy) => size(copy.memoryBytes),
  limit: (copy) => size(copy.memoryMaxBytes),
  tasks: (copy) => copy.tasks,
  'read/s': (copy) => size(copy.readBytesPerSecond),
  'write/s': (copy) => size(copy.writtenBytesPerSecond),
  OOM: (copy) => copy.oomKills,
} satisfies Record<string, (copy: CopyUsage) => string | number | null>;

/** Polls the figures of `musterctl top`. */
export function useResourceUsage(of: 'unit' | 'machine' | 'project', name: string) {
  const last = useRef<{ body: UsageBody; tookMs: number; signal: AbortSignal } | null>(null);
  const read = async (signal: AbortSignal) => {
    // Ignore a sample from before the tab was hidden, which would average over too long a time.
    const before = last.current?.signal === signal ? last.current : null;
    // Extend the pause to the duration of the last request, to limit the load.
    await sleep((before?.tookMs ?? 0) - refreshMs, signal);
    signal.throwIfAborted();
    const began = performance.now();
    const body = await requestJson<UsageBody>(`v1/use?${of}=${encodeURIComponent(name)}`);
    last.current = { body, tookMs: performance.now() - began, signal };
    return { ...body, copies: usageBetweenSamples(before?.body.machines ?? [], body.machines) };
  };
  return usePolling(read, name, refreshMs);
}

export function ResourceUsageTable({ of, name }: { of: 'unit' | 'machine'; name: string }) {
  const { cluster } = usePage();
  const { value, problem } = useResourceUsage(of, name);
  const { copies = [], missing = [] } = value ?? {};
  if (copies.length + missing.length === 0 && problem === undefined) return null;
  const nameOf = ({ unit, machine }: CopyUsage): string =>
    of === 'unit' ? machineName(cluster, machine) : shortUnitName(unit);
  const sorted = copies.toSorted(
    (a, b) => (b.memoryBytes ?? 0) - (a.memoryBytes ?? 0) || naturalOrder(nameOf(a), nameOf(b)),
  );
  return (
    <section class="use">
      <h2>Resource usage</h2>
      <ErrorMessage of={problem} />
      <SilentMachines of={missing} />
      <ShowMoreList class="rows" items={sorted} first={6}>
        {(copy) => (
          <div class="figures">
            <Text of={nameOf(copy)} limit={256} />
            {Object.entries(usageFigures).map(([title, figureOf]) => (
              <span>
                <small class="quiet">{title}</small> {figureOf(copy) ?? '-'}
              </span>
            ))}
          </div>
        )}
      </ShowMoreList>
    </section>
  );
}
