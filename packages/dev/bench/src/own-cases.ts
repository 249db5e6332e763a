import { Lab } from '@muster/lab/lab';
import { deployRows } from './deploys.ts';
import { routeOutageRows, routeRows, singleRouteRows } from './routes.ts';
import { blueGreenMachines, deployParts, filesParts } from './arguments.ts';
import type { Arguments, OwnCase } from './arguments.ts';
import { backupRows } from './backup.ts';
import { blueGreenRows } from './blue-green/blue-green-rows.ts';
import { containerRows } from './containers.ts';
import { buildRows } from './files/build-rows.ts';
import { fileRows } from './files/file-rows.ts';
import { isolationRows } from './isolation.ts';
import { linkRows } from './link/link-rows.ts';
import { lostLeaderRows, lostServerRows } from './lost-server.ts';
import { moveDataRows } from './move-data.ts';
import { nameOutageRows, nameRows } from './names.ts';
import { powerCutRows } from './power-cut.ts';
import { step } from './progress.ts';
import type { AddRows } from './row.ts';
import { runRows } from './runs.ts';
import { sampleRows } from './samples/sample-rows.ts';
import { setupRows } from './setup.ts';
import { packagedNode } from './shape.ts';
import { syncRows } from './sync.ts';
import { throughputRows } from './throughput.ts';

/** The cases with machines of their own that `--all` has. The others are too long for it. */
export const casesOfAll: readonly OwnCase[] = ['containers', 'join', 'names', 'sync'];

const measures: Record<OwnCase, (lab: Lab, add: AddRows, options: Arguments) => Promise<void>> = {
  backup: backupRows,
  'blue-green': async (lab, add, { parts }) => {
    for (const [part, machines] of Object.entries(blueGreenMachines)) {
      if (!parts.includes(part)) continue;
      await blueGreenRows(lab, add, machines);
      await lab.down();
    }
  },
  build: buildRows,
  containers: containerRows,
  deploy: async (lab, add, { parts }) => {
    const rows = { names: deployRows, routes: routeRows, single: singleRouteRows };
    for (const part of deployParts.filter((each) => parts.includes(each))) {
      await rows[part](lab, add);
      await lab.down();
    }
  },
  files: (lab, add, { parts }) =>
    fileRows(
      lab,
      add,
      filesParts.filter((each) => parts.includes(each)),
    ),
  isolation: isolationRows,
  join: setupRows,
  link: linkRows,
  'lost-leader': (lab, add, { isQuick }) => lostLeaderRows(lab, { rounds: isQuick ? 3 : 30, add }),
  'lost-server': (lab, add, { isQuick }) => lostServerRows(lab, { rounds: isQuick ? 2 : 10, add }),
  move: moveDataRows,
  names: nameRows,
  outage: nameOutageRows,
  'power-cut': (lab, add, { isQuick }) => powerCutRows(lab, add, isQuick ? 2 : 10),
  'route-outage': routeOutageRows,
  routes: (lab, add, { isQuick }) => throughputRows(lab, add, isQuick ? 1 : 3),
  runs: runRows,
  samples: sampleRows,
  sync: syncRows,
};

/** Measures a case that boots the machines that it needs, and removes them. */
export async function measureOwnCase(
  name: OwnCase,
  options: Arguments,
  add: AddRows,
): Promise<void> {
  const lab = new Lab('bench');
  step(`the case ${name}, on machines of its own`);
  try {
    await measures[name](lab, add, options);
  } finally {
    await lab.down();
  }
}

/** Names the shape and the Node of a case. Without the .deb, machines have this system's Node. */
export function describeOwnCase(name: OwnCase): string {
  if (['backup', 'build', 'files', 'lost-leader', 'lost-server'].includes(name)) {
    return `shape installed, musterd on Node ${packagedNode()}`;
  }
  const shape = ['isolation', 'join', 'link'].includes(name)
    ? 'init and join without the .deb'
    : 'shape own-etcd';
  return `${shape}, musterd on Node ${process.version}`;
}
