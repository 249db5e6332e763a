import { spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestDaemon } from './testing/test-daemon.ts';
import { freePort } from '../../registry/src/testing/free-port.ts';

jest.setTimeout(60_000);

const activator = 'systemd-socket-activate';
/** With this configuration musterd needs neither etcd nor systemd. */
const alone = `agent: { enabled: false }
scheduler: { enabled: false }
etcd: { endpoints: ["unix:/nonexistent/etcd.sock"] }`;

function suite(): void {
  let top: string;
  let directory: string;
  let daemon: TestDaemon;
  const sockets: Socket[] = [];

  beforeAll(() => {
    top = mkdtempSync(join(tmpdir(), 'muster-activation-'));
  });
  afterAll(() => rmSync(top, { recursive: true }));
  beforeEach(() => {
    directory = mkdtempSync(join(top, 'd-'));
  });
  afterEach(async () => {
    for (const socket of sockets.splice(0)) socket.destroy();
    await daemon.stop();
  });

  const at = (name: string): string => join(directory, name);

  /**
   * Starts musterd through systemd-socket-activate, which opens the sockets and waits for a
   * connection.
   */
  function activated(sockets: readonly string[], config: string): void {
    const path = `${directory}:${process.env['PATH']}`;
    const command = [
      activator,
      ...sockets.map((address) => `--listen=${address}`),
      `--fdname=${sockets.map((address, i) => (address.endsWith('board.sock') ? 'read' : `socket-${i}`)).join(':')}`,
      '--setenv=PATH',
    ];
    daemon = new TestDaemon({ directory, env: { PATH: path }, command });
    daemon.configure(`${alone}\n${config}`);
    daemon.launch();
  }

  /**
   * Connects to a socket, which makes the activator start musterd. The file exists before anybody
   * listens.
   */
  async function knock(path: string): Promise<void> {
    for (;;) {
      const socket = connect(path);
      sockets.push(socket);
      const isConnected = await new Promise<boolean>((resolve) => {
        socket.once('connect', () => resolve(true));
        socket.on('error', () => resolve(false));
      });
      if (isConnected) return;
      await new Promise((done) => setTimeout(done, 10));
    }
  }

  const bound = (): unknown =>
    daemon.lines.find(({ msg }) => msg === 'the API listens')?.['listen'];
  const answers = async (where: object): Promise<boolean> =>
    (await daemon.get('/v1/version', where)).includes('"machine"');

  test('a socket named read is for readers, and refusals are audited at every level', async () => {
    activated([at('board.sock')], 'log: { level: error }');
    await knock(at('board.sock'));
    const board = { socketPath: at('board.sock') };
    expect(await daemon.get('/v1/version', board)).toContain('"role":"reader"');
    expect(await daemon.get('/v1/units/a.service', board)).toContain('"forbidden"');
    await daemon.says((line) => line.msg === 'audit' && line['status'] === 403);
  });

  test('the API serves them and the configured addresses, and they survive a reload and a stop', async () => {
    const port = await freePort();
    activated([at('fleet.sock'), `127.0.0.1:${port}`], 'api: { insecure: true }');
    await knock(at('fleet.sock'));
    await daemon.says(({ msg }) => msg === 'musterd runs');
    const own = `unix:${daemon.socket}`;
    expect(bound()).toEqual([own, `unix:${at('fleet.sock')}`, `tcp:127.0.0.1:${port}`]);
    const places = [
      { socketPath: at('fleet.sock') },
      { host: '127.0.0.1', port },
      { socketPath: daemon.socket },
    ];
    expect(await Promise.all(places.map(answers))).toEqual([true, true, true]);

    const kept = connect(at('fleet.sock'));
    sockets.push(kept);
    await once(kept, 'connect');
    daemon.configure(`${alone}\napi: { insecure: true, listen: ["unix:${at('other.sock')}"] }`);
    await daemon.reload();
    const after = [...places.slice(0, 2), { socketPath: at('other.sock') }];
    expect(await Promise.all(after.map(answers))).toEqual([true, true, true]);
    kept.write('GET /v1/version HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n');
    expect(String((await once(kept, 'data'))[0])).toContain('HTTP/1.1 200 OK');

    await daemon.stop();
    // The activator has created this socket, so musterd must not remove it.
    expect(existsSync(at('fleet.sock'))).toBe(true);
    expect(existsSync(at('other.sock'))).toBe(false);
  });

  test('a configured address is not opened again if a socket already has it', async () => {
    const port = await freePort();
    mkdirSync(at('run'));
    activated(
      [at('run/muster.sock'), `[::]:${port}`],
      `api: { insecure: true, listen: ["unix:${at('run/muster.sock')}", "tcp:127.0.0.1:${port}"] }`,
    );
    const { ino } = await knock(at('run/muster.sock')).then(() => statSync(at('run/muster.sock')));
    await daemon.says(({ msg }) => msg === 'musterd runs');
    expect(bound()).toEqual([`unix:${at('run/muster.sock')}`, `tcp:[::]:${port}`]);
    expect(await answers({ socketPath: at('run/muster.sock') })).toBe(true);
    expect(await answers({ host: '127.0.0.1', port })).toBe(true);
    expect(statSync(at('run/muster.sock')).ino).toBe(ino);
  });

  test('a TCP socket needs TLS or insecure: true', async () => {
    const port = await freePort();
    activated([at('a.sock'), `127.0.0.1:${port}`], '');
    await knock(at('a.sock'));
    expect(await daemon.exit()).toBe(1);
    expect(daemon.stderr).toContain(
      `musterd: tcp:127.0.0.1:${port}, the inherited socket-1, needs tls (ca, cert and key), or insecure: true to let everybody in who reaches it\n`,
    );
  });

  test('a reload that would leave a TCP socket unprotected is refused', async () => {
    const port = await freePort();
    activated([at('a.sock'), `127.0.0.1:${port}`], 'api: { insecure: true }');
    await knock(at('a.sock'));
    await daemon.says(({ msg }) => msg === 'musterd runs');
    daemon.configure(alone);
    expect(await daemon.reload()).toMatchObject([
      {
        level: 'error',
        err: { message: expect.stringContaining('the inherited socket-1, needs') },
      },
    ]);
    expect(await answers({ host: '127.0.0.1', port })).toBe(true);
  });

  test('child processes do not inherit them', async () => {
    const dump = at('dump');
    // Replaces systemctl, which musterd calls for the status of a unit.
    writeFileSync(
      at('systemctl'),
      `#!/bin/sh\nenv >${dump}\nexec ls -l /proc/self/fd >>${dump}\n`,
      {
        mode: 0o755,
      },
    );
    activated([at('a.sock')], '');
    await knock(at('a.sock'));
    await daemon.says(({ msg }) => msg === 'musterd runs');
    await daemon.get('/v1/local/units/a.service/status');
    const seen = readFileSync(dump, 'utf8');
    expect(seen).toContain('PATH=');
    expect(seen).not.toContain('LISTEN_');
    const descriptors = [...seen.matchAll(/ (\d+) -> socket:/g)].map(([, fd]) => Number(fd));
    expect(descriptors.filter((fd) => fd >= 3)).toEqual([]);
  });

  test.each([
    [
      'a file',
      '3</etc/passwd',
      1,
      /handed over descriptor 3 \(unknown\), which is no socket but \/etc\/passwd$/,
    ],
    ['nothing', '', 1, /handed over descriptor 3 \(unknown\), which is (not open|no socket)/],
    ['no number', '', 'many', /LISTEN_FDS is "many" where the number of sockets belongs$/],
  ])(
    'musterd exits with one sentence if the descriptor is %s',
    async (_, redirect, count, sentence) => {
      const shell = `LISTEN_PID=$$ LISTEN_FDS=${count} exec "$@" ${redirect}`;
      daemon = new TestDaemon({ directory, env: {}, command: ['sh', '-c', shell, 'sh'] });
      daemon.configure(alone);
      daemon.launch();
      expect(await daemon.exit()).toBe(1);
      expect(daemon.stderr.trim()).toMatch(sentence);
      expect(daemon.stderr.trim()).not.toContain('\n');
    },
  );

  test('musterd exits with one sentence if it gets a datagram socket', async () => {
    const port = await freePort();
    const listen = `--listen=127.0.0.1:${port}`;
    const command = [activator, '--datagram', listen];
    daemon = new TestDaemon({ directory, env: { PATH: process.env['PATH'] }, command });
    daemon.configure(alone);
    daemon.launch();
    const sender = createSocket('udp4');
    // Datagrams that arrive before the activator listens are lost.
    const knocking = setInterval(() => sender.send('x', port, '127.0.0.1'), 20);
    expect(await daemon.exit()).toBe(1);
    clearInterval(knocking);
    sender.close();
    expect(daemon.stderr).toMatch(
      /^musterd: cannot listen on the inherited socket unknown \(descriptor 3\): listen EINVAL/m,
    );
  });
}

if (spawnSync(activator, ['--version']).status === 0)
  describe('sockets from socket activation', () => {
    suite();
  });
// oxlint-disable-next-line jest/no-disabled-tests -- it says what this machine lacks
else test.skip(`activation.int.test.ts: left out, for lack of ${activator}`, () => undefined);
