// The same 20,000 files are deployed from a folder on the computer, which is the baseline, and with
// `build:`. The build copies them to its cache once, in place of an installation, and then links
// them as the stacks do. The result is the median time of the whole `apply`, most of which is the
// rolling update of two instances.

import { execFile, execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { Cluster } from '@muster/lab/cluster';
import type { Lab } from '@muster/lab/lab';
import { musterctlOf } from '../musterctl.ts';
import type { Musterctl } from '../musterctl.ts';
import { step } from '../progress.ts';
import { percentile, seconds } from '../row.ts';
import type { AddRows } from '../row.ts';
import { writePackages } from './folders.ts';

const samples = 5;
const installing = 'installing the packages';

/** The build sees the packages in /opt, which stands in for a registry. */
const buildCommand = [
  `test -d $BUILD_CACHE/node_modules || { echo ${installing}; cp -R /opt/node_modules $BUILD_CACHE; }`,
  'cp -al $BUILD_CACHE/node_modules .',
].join('; ');

const listener =
  'use IO::Socket::INET; $s = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 9, ReuseAddr => 1); 1 while $s->accept;';

/** Measures an apply after a change of one line, with `build:` and without. */
export async function buildRows(lab: Lab, add: AddRows): Promise<void> {
  const top = mkdtempSync('/var/tmp/muster-bench-');
  try {
    step('writing 20,000 files');
    chmodSync(top, 0o755);
    writeProject(top, 'plain', '');
    writeProject(top, 'built', `build: ${JSON.stringify(buildCommand)}\n`);
    writePackages(`${top}/plain`, 20_000);

    step('booting the machine');
    const cluster = await Cluster.up(1, { servers: 1, binds: [top] }, lab);
    await lab.sh(1, `cp -R ${top}/plain/node_modules /opt`);
    const musterctl = await musterctlOf(cluster);

    step('the first apply of both projects');
    for (const project of ['plain', 'built']) await changeAndApply(musterctl, `${top}/${project}`);
    execFileSync('sync', ['--file-system', top]);

    await compare(musterctl, top, add);
  } finally {
    await lab.down();
    execFileSync('rm', ['-r', top]);
  }
}

function writeProject(top: string, project: string, build: string): void {
  const units = `${top}/${project}/units`;
  mkdirSync(units, { recursive: true });
  writeFileSync(`${units}/muster.yaml`, `project: ${project}\nunits:\n  ${project}@: 2\n${build}`);
  writeFileSync(
    `${units}/${project}@.service`,
    '[Service]\nExecStart=/usr/bin/perl /srv/app/main.pl\n[X-Fleet]\nFiles=..:/srv/app\nPorts=auto\nCheck=tcp\n',
  );
}

async function compare(musterctl: Musterctl, top: string, add: AddRows) {
  step('apply after a change of one line');
  const [plain, built]: [number[], number[]] = [[], []];
  let hasReinstalled = false;
  for (let sample = 1; sample <= samples; sample += 1) {
    plain.push((await changeAndApply(musterctl, `${top}/plain`)).ms);
    const { ms, log } = await changeAndApply(musterctl, `${top}/built`);
    built.push(ms);
    hasReinstalled ||= log.includes(installing);
  }

  const [ms, floorMs] = [percentile(built, 0.5), percentile(plain, 0.5)];
  add({
    what: 'apply with build:, 20,000 installed files, one line changed, p50',
    measured: `${seconds(ms)}, ${hasReinstalled ? 'with' : 'no'} reinstallation`,
    floor: `${seconds(floorMs)} (without build:)`,
    ratio: ms / floorMs,
    hasFailed: hasReinstalled,
  });
}

async function changeAndApply({ file, args }: Musterctl, folder: string) {
  writeFileSync(`${folder}/main.pl`, `# ${process.hrtime.bigint()}\n${listener}\n`);

  const began = performance.now();
  const { stderr } = await promisify(execFile)(file, [
    ...args,
    'apply',
    '--yes',
    `${folder}/units`,
  ]);
  return { ms: performance.now() - began, log: stderr };
}
