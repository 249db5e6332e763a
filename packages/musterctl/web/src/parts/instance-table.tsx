import { machineName } from '../model/cluster.ts';
import type { Copy } from '../model/cluster.ts';
import { instanceOrder } from '../model/project.ts';
import { shortUnitName } from '../model/text.ts';
import { ShowMoreList } from './controls.tsx';
import { CopyState, RowLink } from './copy-row.tsx';
import { usePage } from './hooks.ts';
import { ErrorMessage, SilentMachines, Text } from './text.tsx';
import { machineHref, unitHref } from './url-hash.ts';
import { usageFigures, useResourceUsage } from './usage-table.tsx';

/** Lists the instances of a project with their states, machines and usage, problems first. */
export function InstanceTable({ project, copies }: { project: string; copies: readonly Copy[] }) {
  const { cluster } = usePage();
  const { value, problem } = useResourceUsage('project', project);
  const usage = new Map(value?.copies.map((each) => [`${each.unit} ${each.machine}`, each]));
  const sorted = copies.toSorted(instanceOrder);
  const row = (copy: Copy) => {
    const { unit, machine, status } = copy;
    const used = usage.get(`${unit} ${machine}`);
    const memory = used && usageFigures.memory(used);
    const limit = used && usageFigures.limit(used);
    return (
      <div key={`${unit} ${machine}`} class="row" data-row>
        <RowLink status={status} name={shortUnitName(unit)} href={unitHref(unit, machine)} />
        <CopyState of={copy} />
        <a {...(machine === null ? {} : { href: machineHref(machine) })}>
          <Text of={machineName(cluster, machine)} limit={64} />
        </a>
        <span>
          {used && (
            <>
              <small class="quiet">CPU</small> {usageFigures.CPU(used) ?? '-'}{' '}
              <small class="quiet">memory</small> {memory ?? '-'}
              {memory && limit && ` of ${limit}`}
            </>
          )}
        </span>
      </div>
    );
  };
  return (
    <section class="instance-table">
      <h2>Instances</h2>
      <ShowMoreList class="rows wide" items={sorted} first={10}>
        {row}
      </ShowMoreList>
      <ErrorMessage of={problem} />
      <SilentMachines of={value?.missing} />
    </section>
  );
}
