import { joinWithDots } from '../model/text.ts';
import { ShowMoreList } from './controls.tsx';
import { usePage } from './hooks.ts';
import { InProgressCard } from './step-card.tsx';

/** Shows the units of a machine that run replaced programs or libraries. */
export function OutdatedUnits({ machine }: { machine: string }) {
  const all = usePage().cluster.answers.updates.outdated?.units ?? [];
  const units = all.filter(({ machines }) => machines.includes(machine));
  if (units.length === 0) return null;
  return (
    <ShowMoreList class="steps" items={units} first={6}>
      {({ name, file, command, note }) => (
        <InProgressCard
          step={{
            subject: name,
            state: `still runs the old ${file}`,
            why: joinWithDots(command, note),
            isWaiting: true,
          }}
        />
      )}
    </ShowMoreList>
  );
}
