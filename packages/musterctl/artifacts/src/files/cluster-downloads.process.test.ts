import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { chmodSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { ApiProxy } from '../../../cli/src/testing/api-proxy.ts';
import { m1, simple, useCliCluster } from '../../../cli/src/testing/cli-cluster.ts';

// The cluster downloads nothing here. files/downloads.lab.test.ts has real downloads.

const current = useCliCluster();
const downloads = 'POST /v1/projects/shop/downloads';
let proxy: ApiProxy;

const at = (name: string): string => path.join(current().dir, name);
const run = (line: string) => proxy.run(line, { PATH: `${at('bin')}:${process.env['PATH']}` });
const ownDownloads = (): number => readFileSync(at('curl.log'), 'utf8').split('\n').length - 1;
const planId = ({ out }: { out: string }): string => /^Plan (\w+):/m.exec(out)?.[1] ?? out;

function refuse(refused: string, status: number, code: string): void {
  proxy.before = (call, answer) => {
    if (call !== refused) return;
    answer.writeHead(status).end(JSON.stringify({ error: { code, message: 'it says no' } }));
  };
}

function publish(name: string): string {
  writeFiles(current().dir, { 'package/name': name });
  execFileSync('tar', ['-czf', `${name}-1.tgz`, 'package'], { cwd: current().dir });
  const options = `sha256=${hash('sha256', readFileSync(at(`${name}-1.tgz`)))},unpack=package`;
  return `Files=https://registry.npmjs.org/${name}/-/${name}-1.tgz:/srv/${name}:${options}\n`;
}

beforeEach(async () => {
  await current().bundleReplicas.pick(m1);
  proxy = await ApiProxy.open(current());
  writeFiles(current().dir, {
    'bin/curl': `#!/bin/sh\nfor url; do :; done\necho >>${at('curl.log')}\ncat "${at('')}/\${url##*/}"\n`,
    'curl.log': '',
    'shop/muster.yaml': 'project: shop\n',
    'shop/web.service': `${simple}[X-Fleet]\n${publish('node')}${publish('npm')}`,
  });
  chmodSync(at('bin/curl'), 0o755);
});
afterEach(() => proxy.close());

test('a plan downloads nothing, and after a refusal its id is applied through musterctl', async () => {
  refuse(downloads, 403, 'forbidden');
  const plan = await run('plan shop');
  expect(plan.out).toContain('/srv/node: will be downloaded');
  expect([ownDownloads(), proxy.calls.includes(downloads)]).toEqual([0, false]);

  const applied = await run(`apply --no-block --plan ${planId(plan)} shop`);
  expect(applied).toMatchObject({ status: 0, err: expect.not.stringContaining('This computer') });
  expect(ownDownloads()).toBe(2);
  expect((await run('plan shop')).out).toContain('Nothing to do');
});

test('after one failure, musterctl says why, and asks for no further package', async () => {
  refuse(downloads, 503, 'busy');
  expect(await run('apply --no-block --yes shop')).toMatchObject({
    status: 0,
    err: expect.stringMatching(/^This computer downloads.*it says no$/m),
  });
  expect(proxy.calls.filter((call) => call === downloads)).toHaveLength(1);
});

test.each(['GET /v1/trees', 'GET /v1/projects/shop/build-limits'])(
  'a caller without %s downloads for its plan, whose id can be applied',
  async (call) => {
    refuse(call, 403, 'forbidden');
    const plan = await run('plan shop');
    expect(plan.out).not.toContain('will be downloaded');
    expect(ownDownloads()).toBe(2);

    refuse(downloads, 403, 'forbidden');
    expect(await run(`apply --no-block --plan ${planId(plan)} shop`)).toMatchObject({ status: 0 });
    expect((await run('apply --no-block --plan 00000000 shop')).status).toBe(1);
  },
);
