import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { Outside } from '@muster/lab/fixtures/outside';
import type { Lab } from '@muster/lab/lab';
import { sh } from '@muster/lab/packages';

/** The need `rclone` installs this one if that of the system cannot serve S3. */
const newerRclone = '/var/cache/muster-lab/rclone/bin/rclone';
const ports = { s3: 9000, sftp: 9022 };

type Protocol = keyof typeof ports;

/** An S3 or SFTP server in a lab's network, which outlives the machines. It always asks for a key. */
export class StorageServer {
  /** The S3 server accepts this key from its next start on. */
  secretKey = 'first-secret-key';
  readonly #outside: Outside;
  readonly #protocol: Protocol;
  readonly #address: string;
  readonly #options: string[] = [];
  #child: ChildProcess | null = null;

  private constructor(lab: Lab, protocol: Protocol, host: string) {
    this.#outside = new Outside(lab);
    this.#protocol = protocol;
    this.#address = `${host}:${ports[protocol]}`;
  }

  static async start(
    lab: Lab,
    protocol: Protocol,
    { hasTls = false } = {},
  ): Promise<StorageServer> {
    const route = await lab.net('ip', 'route', 'get', (await lab.machine(1)).address);
    const [, host] = /src (\S+)/.exec(route) ?? [];
    if (host === undefined) throw new Error(`the lab's network has no address: ${route}`);
    const server = new StorageServer(lab, protocol, host);
    await sh(
      `mkdir -p served/backups; for key in host user; do ssh-keygen -qt ed25519 -N '' -C '' -f $key; done`,
      server.#outside.directory,
    );
    if (hasTls) await server.#addCertificate();
    await server.start();
    return server;
  }

  async #addCertificate(): Promise<void> {
    const { directory } = this.#outside;
    const key = '-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key';
    await sh(`openssl req -x509 ${key} -subj /CN=storage -out tls.crt`, directory);
    this.#options.push(`--cert=${directory}/tls.crt`, `--key=${directory}/tls.key`);
  }

  /** The directory of this system in which the `path` of `env` lies. */
  get directory(): string {
    return `${this.#outside.directory}/served/backups`;
  }

  /** Returns the text of a restic.env, which also serves as the secret of a project. */
  env(path = 'cluster', password = 'sesame'): string {
    const read = (name: string) =>
      readFileSync(`${this.#outside.directory}/${name}`, 'utf8').trim();
    const lines = {
      s3: [
        `RESTIC_REPOSITORY=s3:http://${this.#address}/backups/${path}`,
        'AWS_ACCESS_KEY_ID=lab',
        `AWS_SECRET_ACCESS_KEY=${this.secretKey}`,
      ],
      sftp: [
        `RESTIC_REPOSITORY=sftp://lab@${this.#address}//backups/${path}`,
        `SFTP_KEY='${read('user')}'`,
        `SFTP_HOST_KEY='${read('host.pub')}'`,
      ],
    };
    return [...lines[this.#protocol], `RESTIC_PASSWORD=${password}`, ''].join('\n');
  }

  /** Returns the variables of pgbackrest, which needs S3 with `hasTls`. */
  pgbackrestEnv(): string {
    const bucket = [
      `S3_ENDPOINT=${this.#address}`,
      'S3_REGION=lab',
      'S3_BUCKET=backups',
      'PATH=/pg',
    ];
    const keys = ['S3_KEY=lab', `S3_KEY_SECRET=${this.secretKey}`, 'CIPHER_PASS=sesame'];
    return [...bucket, ...keys, 'STORAGE_VERIFY_TLS=n']
      .map((line) => `PGBACKREST_REPO1_${line}`)
      .join('\n');
  }

  /** Starts the server again after `stop` or `hang`, and waits until it listens. */
  async start(): Promise<void> {
    await this.stop();
    const { directory } = this.#outside;
    const keys = {
      s3: [`--auth-key=lab,${this.secretKey}`],
      sftp: [`--key=${directory}/host`, `--authorized-keys=${directory}/user.pub`],
    };
    // With a short time, rclone's cleanup of its cache takes a whole core and can deadlock.
    // So call `start` again after adding or removing files in `directory`.
    const cache = '--dir-cache-time=1h';
    const options = [`--addr=${this.#address}`, '--config=/dev/null', cache, ...this.#options];
    const serve = [existsSync(newerRclone) ? newerRclone : 'rclone', 'serve', this.#protocol];
    const command = [...serve, ...options, ...keys[this.#protocol], `${directory}/served`];
    const { child } = this.#outside.start(command);
    this.#child = child;
    await new Promise<void>((resolve, reject) => {
      let log = '';
      child.stderr.on('data', (text: Buffer) => {
        log += text.toString();
        if (/Starting s3 server|server listening/.test(log)) resolve();
      });
      child.on('close', () => {
        this.#child = null;
        reject(new Error(`rclone has ended: ${log}`));
      });
    });
  }

  /** Ends the server, so that connections are refused. */
  async stop(): Promise<void> {
    if (this.#child?.kill('SIGKILL') === true) await once(this.#child, 'close');
  }

  /** Freezes the server, so that connections get no answer. */
  hang(): void {
    this.#child?.kill('SIGSTOP');
  }

  close(): Promise<void> {
    return this.#outside.close();
  }
}
