import type { Socket } from 'node:net';
import type { ExecFrameChannel } from './run-channel.ts';

/**
 * Carries one TCP connection over a channel, and is used at both of its ends. An empty frame ends
 * one direction. A side whose socket is closed sends `result`, at which the other side hangs up.
 * @param socket - needs `allowHalfOpen` and a listener for errors
 * @param outgoing - the type of the frames that this side sends
 * @returns why the channel has broken, or null if one of the two programs ended the connection
 */
export async function forwardSocket(
  channel: ExecFrameChannel,
  socket: Socket,
  outgoing: 'stdin' | 'stdout',
): Promise<string | null> {
  let isFinished = false;
  channel.listen((type) => {
    if (type !== 'result') return;
    isFinished = true;
    channel.close();
  });
  void sendUntilClosed(channel, socket, outgoing).then(() => {
    isFinished = true;
    channel.send('result');
  });
  const failure = channel.closed.then((reason) => {
    if (isFinished) return null;
    closeOrReset(socket);
    return reason;
  });
  for await (const { data } of channel.pieces()) {
    if (!socket.writable) continue;
    if (data.length === 0) socket.end();
    else await new Promise((resolve) => socket.write(data, resolve));
  }
  closeOrReset(socket);
  return failure;
}

async function sendUntilClosed(
  channel: ExecFrameChannel,
  socket: Socket,
  outgoing: 'stdin' | 'stdout',
): Promise<void> {
  try {
    for await (const data of socket.iterator({ destroyOnReturn: false }))
      await channel.write(outgoing, data);
    await channel.write(outgoing, new Uint8Array());
  } catch {
    // The other side gets no empty frame, and so resets its own connection.
  }
  if (!socket.destroyed) await new Promise((resolve) => socket.once('close', resolve));
}

/** Resets a connection whose data are incomplete, so that its reader cannot take them for whole. */
function closeOrReset(socket: Socket): void {
  if (socket.destroyed) return;
  if (socket.writableEnded) socket.destroySoon();
  else socket.resetAndDestroy();
}
