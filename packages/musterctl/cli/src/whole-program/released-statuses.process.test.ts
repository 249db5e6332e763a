// needs: commit:6898ae91a
import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import { simple, useCliCluster } from '../testing/cli-cluster.ts';

jest.setTimeout(300_000);

const cli = useCliCluster();
const builder = path.join(import.meta.dirname, '../../../../../scripts/build-release');

function statusOf(program: string, line: string): Promise<string> {
  const options = { cwd: cli().dir, env: { MUSTER_ENDPOINT: cli().socket } };
  return new Promise((resolve) => {
    execFile(process.execPath, [program, ...line.split(' ')], options, (error) =>
      resolve(`${line}: ${error?.code ?? 0}`),
    );
  });
}

const commands =
  `help|help --all|log|nonsense|st|status|status web@|status web@1|status bad|status none
status bad -o json|status none -o json|status web@1 --endpoint unix:/none|status --endpoint unix:/none
journal web@1|journal none|journal|events none|top none|list-units none|list-units --state faild
restart web|restart web@|stop shop|destroy shop|drain none|rollout|rollout shop|rollout status
rollout list|plan --exit-code --project new units|apply units/db.service|apply --dry-run units
version --timeout 0|version --timeout 999999|version --timeout 1.5s`.split(/[|\n]/);

test('commands exit with the same status as in 0.7.0', async () => {
  const released = (await promisify(execFile)(builder, ['6898ae91a'])).stdout.trim();
  cli().unitFile('web@.service', simple);
  cli().unitFile('bad.service', '[Service]\nExecStart=/bin/false\n');
  cli().unitFile('units/db.service', simple);
  cli().actives.set('bad.service', 'failed');
  await cli().musterctl('start', 'web@1', 'bad.service');
  await cli().musterctl('apply', '--yes', '--no-block', '--project', 'shop', 'units');
  const [before, now]: [string[], string[]] = [[], []];
  for (const line of commands) {
    before.push(await statusOf(path.join(released, 'musterctl.cjs'), line));
    now.push(await statusOf(cli().program('musterctl'), line));
  }
  expect(now).toEqual(before);
  expect(new Set(now.map((line) => line.at(-1)))).toEqual(new Set('01234'));
});
