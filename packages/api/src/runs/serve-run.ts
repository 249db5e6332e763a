import { ApiError } from '@muster/client/api-error';
import type { RemoteRun } from '@muster/client/remote-run';
import type { ExecFrameChannel } from '@muster/client/run-channel';
import type { RemoteRunStarter } from '@muster/control/runs/reach-runner';
import { ExecRefusedError } from '@muster/core/interfaces/exec';
import { InvalidInputError, messageOf } from '@muster/core/runtime/errors';
import { execStartRequest, terminalSize } from '@muster/protocol/schemas/run-schemas';
import { httpStatusOfError } from '../http/errors.ts';
import { parseJson } from '../http/request-body.ts';
import { validateBody } from '../v1/check-body.ts';

/** Serves the one run of a channel, until the channel is closed. It never rejects. */
export async function serveRunChannel(
  channel: ExecFrameChannel,
  open: RemoteRunStarter,
): Promise<void> {
  let opening: Promise<RemoteRun | null> | undefined;
  let isStopped = false;
  const withRun = async (act: (run: RemoteRun) => unknown): Promise<void> => {
    try {
      const run = await opening;
      if (run != null) await act(run);
    } catch (error) {
      channel.close(messageOf(error));
    }
  };
  const passInput = async (run: RemoteRun): Promise<void> => {
    for await (const { data } of channel.pieces()) {
      if (isStopped || channel.isClosed) return;
      if (data.length === 0) return run.endInput();
      await run.write(data);
    }
  };
  const passOutput = async (run: RemoteRun): Promise<void> => {
    for await (const { stream, data } of run.output) await channel.write(stream, data);
    channel.send('result', await run.result);
  };
  channel.listen((type, json) => {
    if (type === 'open' && opening === undefined) {
      opening = answerOpen(channel, json, open);
      void withRun(passInput);
      void withRun(passOutput);
    } else if (type === 'resize') {
      const size = validateBody(terminalSize, parse(json));
      void withRun((run) => run.resize(size));
    } else if (type === 'stop') {
      isStopped = true;
      void withRun((run) => run.stop());
    }
  });
  await channel.closed;
  await withRun((run) => run.detach());
}

async function answerOpen(
  channel: ExecFrameChannel,
  json: string,
  open: RemoteRunStarter,
): Promise<RemoteRun | null> {
  try {
    const run = await open(validateBody(execStartRequest, parse(json)));
    channel.send('opened', { unit: run.unit, isNew: run.isNew });
    return run;
  } catch (error) {
    const failure = error instanceof ApiError ? error : httpStatusOfError(error);
    const status = error instanceof ExecRefusedError ? 409 : failure.status;
    channel.send('refused', { status, code: failure.code, message: messageOf(error) });
    return null;
  }
}

function parse(json: string): unknown {
  const parsed = parseJson(Buffer.from(json));
  if (parsed.type === 'parsed') return parsed.value;
  throw new InvalidInputError(`the frame is not JSON: ${parsed.why}`);
}
