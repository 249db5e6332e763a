import { spawn } from 'node:child_process';
import { constants } from 'node:os';
import { PassThrough } from 'node:stream';
import { ExecRefusedError } from '@muster/core/interfaces/exec';
import type { ExecHandle, ExecRunner, ExecRequest, ExecResult } from '@muster/core/interfaces/exec';

/** This runner starts child processes instead of units. A unit's own command is `grep -q alarm`. */
export class ProcessRunner implements ExecRunner {
  readonly requests: ExecRequest[] = [];
  /** This lists what callers have done with their handles, except for writes. */
  readonly calls: string[] = [];
  /** The command of every unit's job. Without one, no unit is a job. */
  job: readonly string[] | null = null;
  readonly #runs = new Map<string, () => ExecHandle>();
  readonly #running = new Map<ExecRequest, () => void>();

  async open(request: ExecRequest): Promise<ExecHandle> {
    const attach = this.#runs.get(request.id) ?? this.#start(request);
    this.#runs.set(request.id, attach);
    this.requests.push(request);
    return attach();
  }

  async stop(unit?: string): Promise<readonly string[]> {
    const found = [...this.#running].filter(([each]) => each.unit === (unit ?? each.unit));
    for (const [, kill] of found) kill();
    return found.map(() => 'copy.service');
  }

  #start(request: ExecRequest): () => ExecHandle {
    const { work, nohup, attachOnly } = request;
    if (attachOnly === true) throw new ExecRefusedError('unknown-run', 'there is no such run');
    const ownCommand = work.type === 'job' ? this.job : ['grep', '-q', 'alarm'];
    if (ownCommand === null) throw new ExecRefusedError('not-runnable', 'this is no job');
    const [program = '', ...words] = 'words' in work ? work.words : ownCommand;
    const child = spawn(program, words);
    this.#running.set(request, () => child.kill());
    child.stdin.on('error', () => {});
    const result = new Promise<ExecResult>((resolve) => {
      child.once('close', (code, signal) => {
        this.#running.delete(request);
        const status = signal === null ? (code ?? 0) : constants.signals[signal];
        resolve({ type: 'exited', exit: { code: signal === null ? 'exited' : 'killed', status } });
      });
    });
    const noted = (call: string, act: () => unknown) => (): void => {
      this.calls.push(call);
      act();
    };
    return () => {
      const output = new PassThrough({ objectMode: true });
      const copies = (nohup === true ? [] : (['stdout', 'stderr'] as const)).map(async (stream) => {
        for await (const data of child[stream]) {
          await new Promise((resolve) => output.write({ stream, data }, resolve));
        }
      });
      void Promise.all([result, ...copies]).then(() => output.end());
      return {
        unit: 'copy.service',
        isNew: true,
        output,
        result,
        write: (data) => new Promise((resolve) => child.stdin.write(data, () => resolve())),
        endInput: noted('endInput', () => child.stdin.end()),
        resize: ({ rows, columns }) => void this.calls.push(`resize ${rows} ${columns}`),
        stop: noted('stop', () => child.kill()),
        detach: noted('detach', () => nohup === true || child.kill()),
      };
    };
  }
}

/** The time limit of the test ends a wait that is in vain. */
export async function until(isMet: () => boolean): Promise<void> {
  while (!isMet()) await new Promise((resolve) => setTimeout(resolve, 10).unref());
}
