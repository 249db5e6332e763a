import { execFile } from 'node:child_process';
import { resolve } from 'node:path';
import { promisify } from 'node:util';

/** Returns the directory with the `etcd` and `etcdutl` of muster's packages. It may download them. */
export async function packagedEtcd(): Promise<string> {
  const script = resolve(import.meta.dirname, '../../../../scripts/package');
  const { stdout } = await promisify(execFile)(script, ['--etcd']);
  return stdout.trim();
}
