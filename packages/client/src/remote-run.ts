import type { ExecHandle, ExecOutput, ExecRequest, ExecResult } from '@muster/core/interfaces/exec';
import { parseProcessExit } from '@muster/core/model/exit-status';
import { parseRecord } from '@muster/core/text/json-fields';
import type { JsonFields } from '@muster/core/text/json-fields';
import { ApiError } from './api-error.ts';
import { maxExecMessageBytes } from './run-channel.ts';
import type { ExecFrameChannel } from './run-channel.ts';

/** `lost` means that a connection on the way has broken. The machine may still know the result. */
export type RemoteExecResult = ExecResult | { readonly type: 'lost'; readonly reason: string };

export interface RemoteRun extends Omit<ExecHandle, 'result'> {
  readonly result: Promise<RemoteExecResult>;
}

/**
 * Starts a command of `musterctl run` by sending its request over a new channel.
 * @throws {ApiError} with the code `run-lost` if the request may have arrived but got no response
 */
export function startRemoteExec(
  channel: ExecFrameChannel,
  request: ExecRequest,
): Promise<RemoteRun> {
  return new Promise((resolve, reject) => {
    const refuse = (status: number, code: string, message: string): void => {
      reject(new ApiError(status, { error: { code, message } }));
      channel.close();
    };
    if (Buffer.byteLength(JSON.stringify(request)) > maxExecMessageBytes) {
      return refuse(413, 'too-large', 'the command is longer than 1 MiB: pass the data as input');
    }
    let told: RemoteExecResult | null = null;
    const result = channel.closed.then((reason): RemoteExecResult => {
      refuse(502, 'run-lost', reason);
      return told ?? { type: 'lost', reason };
    });
    channel.listen((type, json) => {
      if (type === 'opened') {
        const opened = read(json, (f) => ({ unit: f.text('unit'), isNew: f.flag('isNew') }));
        resolve({ ...opened, result, ...controlsOf(channel) });
      } else if (type === 'refused') {
        read(json, (f) => refuse(f.count('status'), f.text('code'), f.text('message')));
      } else if (type === 'result') {
        told = read(json, readResult);
        channel.close();
      }
    });
    channel.send('open', request);
  });
}

function controlsOf(channel: ExecFrameChannel): Omit<RemoteRun, 'unit' | 'isNew' | 'result'> {
  // Writes are chained, so that the end of the input cannot overtake a pending write.
  let written = Promise.resolve();
  const write = (data: Uint8Array): Promise<void> =>
    (written = written.then(() => channel.write('stdin', data)));
  return {
    output: outputOf(channel),
    write: (data) => (data.length === 0 ? written : write(data)),
    endInput: () => void write(new Uint8Array()),
    resize: (size) => channel.send('resize', size),
    stop: () => channel.send('stop'),
    detach: () => channel.close(),
  };
}

async function* outputOf(channel: ExecFrameChannel): AsyncGenerator<ExecOutput> {
  for await (const { stream, data } of channel.pieces()) {
    if (stream !== 'stdin') yield { stream, data };
  }
}

function readResult(f: JsonFields): RemoteExecResult {
  const type = f.oneOf('type', ['exited', 'not-started', 'unknown', 'lost']);
  if (type !== 'exited') return { type, reason: f.text('reason') };
  return {
    type,
    exit: parseProcessExit(f.object('exit')),
    ...(f.has('stopped') ? { stopped: f.oneOf('stopped', ['request', 'timeout', 'hangup']) } : {}),
  };
}

function read<T>(json: string, readFields: (fields: JsonFields) => T): T {
  const parsed = parseRecord(json, readFields);
  if (parsed.type === 'parsed') return parsed.record;
  throw new Error(`a frame cannot be read: ${parsed.problem}`);
}
