import type { VariablesBody, VariablesWrittenBody } from '@muster/protocol/bodies';
import { requestJson } from '../live/requests.ts';
import { ShowMoreList } from './controls.tsx';
import { useAction, usePolledJson, useRightsOnProject } from './hooks.ts';
import { ErrorMessage, Remark, Text } from './text.tsx';

type Written = Pick<VariablesWrittenBody, 'result' | 'warnings'>;

/** Lists the names of a project's variables, with a form to set one. No call returns a value. */
export function Variables({ project }: { project: string }) {
  const { canWrite } = useRightsOnProject(project);
  const action = useAction();
  const path = `v1/projects/${project}/variables`;
  const { value, problem } = usePolledJson<VariablesBody>(path, String(action.note), 15_000);
  const warnings = value?.variables.length ? value.warnings : [];
  return (
    <section class="variables">
      <h2>Variables</h2>
      <ErrorMessage of={problem} />
      {value?.variables.length === 0 && <p class="quiet">None is set.</p>}
      <ShowMoreList class="metadata" items={value?.variables ?? []} first={30}>
        {({ name }) => <Text of={name} />}
      </ShowMoreList>
      {warnings.map((warning) => (
        <Remark as="p" of={warning} />
      ))}
      {canWrite && (
        <form
          class="buttons"
          autocomplete="off"
          spellcheck={false}
          onSubmit={(event) => {
            event.preventDefault();
            const form = event.currentTarget;
            action.run(() => submit(project, form));
          }}
        >
          <input name="name" aria-label="Name" placeholder="NAME" required />
          <textarea
            name="value"
            aria-label="Value"
            placeholder="value"
            rows={1}
            autocapitalize="off"
            required
          />
          <button disabled={action.isBusy}>Set and restart</button>
        </form>
      )}
      <div class="quiet" role="status">
        <Text of={action.note ?? ''} />
      </div>
      <ErrorMessage of={action.problem} />
    </section>
  );
}

async function submit(project: string, form: HTMLFormElement): Promise<string> {
  const name = form.querySelector('input')?.value.trim();
  // Line breaks after a single line come from pasting or from Enter, and would spoil a password.
  const value = form.querySelector('textarea')?.value.replace(/^(.+)\n+$/, '$1');
  const { result, warnings } = await requestJson<Written>(`variable?project=${project}`, {
    name,
    value,
  });
  form.reset();
  if (result === 'unchanged') return `${name} is unchanged.`;
  return [`${name} is stored, and the units that load it restart.`, ...warnings].join(' ');
}
