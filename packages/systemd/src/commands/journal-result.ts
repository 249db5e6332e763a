import type { InvocationResult } from '@muster/core/interfaces/systemd';
import { processExitKinds } from '@muster/core/model/exit-status';
import type { ProcessExit } from '@muster/core/model/exit-status';
import { parseRecord } from '@muster/core/text/json-fields';
import type { ManagerContext } from '../files/locations.ts';
import { runProgram } from '../programs/run-program.ts';

/** The journal ids of systemd's messages that a process exited, or a unit failed or succeeded. */
const messages = {
  exit: '98e322203f7a4ed290d09fe03c09fe15',
  failure: 'd9b373ed55a64feb8242e02dbe79a49c',
  success: '7ad2d189f7e94e70a38c781354912448',
};

const timeoutMs = 2_000;

/** Reads from the journal how a past run of a unit ended, or returns null. Never rejects. */
export async function readRunResultFromJournal(
  { manager, env }: ManagerContext,
  unit: string,
  invocationId: string | null,
): Promise<InvocationResult | null> {
  const prefix = manager === 'user' ? 'USER_' : '';
  const args = [
    '--output=json',
    '--lines=20',
    '--boot',
    // Accept only messages from PID 1, because any process can forge the other fields.
    ...(manager === 'user' ? [] : ['_PID=1']),
    `${prefix}UNIT=${unit}`,
    ...(invocationId === null ? [] : [`${prefix}INVOCATION_ID=${invocationId}`]),
    ...Object.values(messages).map((id) => `MESSAGE_ID=${id}`),
  ];
  const { stdout } = await runProgram(['journalctl', ...args], { env, timeoutMs });
  return lastEndIn(stdout, `${prefix}INVOCATION_ID`);
}

function lastEndIn(output: string, idField: string): InvocationResult | null {
  const entries = output.split('\n').flatMap((line) => {
    const parsed = parseRecord(line, (f) => ({
      id: f.text(idField),
      message: f.text('MESSAGE_ID'),
      ...f.optionalTexts('UNIT_RESULT', 'COMMAND', 'EXIT_CODE', 'EXIT_STATUS'),
    }));
    return parsed.type === 'malformed' ? [] : [parsed.record];
  });
  const end = entries.findLast(({ message }) => message !== messages.exit);
  if (end === undefined) return null;
  const result = end.UNIT_RESULT ?? 'success';
  const first = entries.find(
    ({ id, COMMAND = '', EXIT_STATUS = '0' }) =>
      id === end.id && COMMAND.startsWith('ExecStart') && EXIT_STATUS !== '0',
  );
  const code = processExitKinds.find((known) => known === first?.EXIT_CODE);
  const option = first?.COMMAND ?? 'ExecStart';
  const exit: ProcessExit | null =
    code === undefined || result === 'success'
      ? null
      : { code, status: Number(first?.EXIT_STATUS), ...(option === 'ExecStart' ? {} : { option }) };
  return { result, exit, invocationId: end.id };
}
