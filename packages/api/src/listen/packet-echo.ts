import type { Socket } from 'node:net';
import { fullProbeBytes, probeByte } from '@muster/client/path-mtu';

/** A connection that is silent for this long goes to the HTTP server, which has its own timeouts. */
const firstByteMs = 2000;
const echoMs = 30_000;

/** Echoes a probe of `measurePathMtu`. Any other connection goes to `serve` with its data unread. */
export function echoProbeOrServe(socket: Socket, serve: () => void): void {
  const drop = (): void => void socket.destroy();
  const decide = (): void => {
    clearTimeout(timer);
    socket.off('readable', decide);
    if (socket.destroyed) return;
    const first = socket.read() as Buffer | null;
    if (first !== null) socket.unshift(first);
    if (first?.[0] === probeByte) return echo(socket);
    socket.off('error', drop);
    serve();
  };
  const timer = setTimeout(decide, firstByteMs).unref();
  socket.on('error', drop).on('readable', decide);
}

/** The client has shown no certificate, so it gets little data and time. */
function echo(socket: Socket): void {
  const timer = setTimeout(() => socket.destroy(), echoMs).unref();
  socket.on('close', () => clearTimeout(timer)).on('end', () => socket.destroy());
  socket.on('data', (chunk: Buffer) => {
    if (socket.bytesRead > fullProbeBytes) socket.destroy();
    else socket.write(chunk);
  });
}
