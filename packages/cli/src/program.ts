import { Command, Option } from 'commander';
import { parseSeconds } from './args/number-values.ts';
import { addApply } from './commands/projects/apply.ts';
import { addBrake } from './commands/machines/brake.ts';
import { addCat } from './commands/units/cat.ts';
import { addCertificate } from './commands/access/certificate.ts';
import { addCluster } from './commands/cluster.ts';
import { addComplete, addCompletion } from './commands/completion.ts';
import { addContext } from './commands/access/context.ts';
import { addCordon, addUncordon } from './commands/machines/cordon.ts';
import { addDestroy } from './commands/units/destroy.ts';
import { addDrain } from './commands/machines/drain.ts';
import { addEvents } from './commands/events.ts';
import { addExplain } from './commands/units/explain.ts';
import { addFdForward } from './commands/machines/fd-forward.ts';
import { addInit } from './commands/access/init.ts';
import { addJoin } from './commands/access/join.ts';
import { addJournal } from './commands/units/journal.ts';
import { addLeave } from './commands/access/leave.ts';
import { addListMachines } from './commands/machines/list-machines.ts';
import { addListUnitFiles } from './commands/units/list-unit-files.ts';
import { addListUnits } from './commands/units/list-units.ts';
import { addLoad } from './commands/units/load.ts';
import { addLogin } from './commands/access/login.ts';
import { addMachine } from './commands/machines/machine.ts';
import { addMetadata } from './commands/machines/metadata.ts';
import { addMove } from './commands/units/move.ts';
import { addPlan } from './commands/projects/plan.ts';
import { addRebalance } from './commands/machines/rebalance.ts';
import { addReboot } from './commands/machines/reboot.ts';
import { addRestart } from './commands/units/restart.ts';
import { addRollout } from './commands/projects/rollout.ts';
import { addScale } from './commands/units/scale.ts';
import { addSsh } from './commands/machines/ssh.ts';
import { addStart } from './commands/units/start.ts';
import { addStatus } from './commands/units/status.ts';
import { addStop } from './commands/units/stop.ts';
import { addSubmit } from './commands/units/submit.ts';
import { addToken } from './commands/access/token.ts';
import { addSync } from './commands/projects/sync.ts';
import { addUnload } from './commands/units/unload.ts';
import { addUpdates } from './commands/machines/updates.ts';
import { addVerify } from './commands/units/verify.ts';
import { addVersion } from './commands/version.ts';
import { addWeb } from './commands/web.ts';
import type { Context } from './connection/context.ts';
import { defaultEndpoints } from './connection/endpoint-option.ts';
import {
  addFleetctlOptions,
  allowNoUnits,
  readFleetctlEnvironment,
} from './help/fleetctl-options.ts';
import { addHelp, otherVerbs } from './help/help.ts';
import { addSshOptions } from './connection/ssh-arguments.ts';
import { preferDottedServices } from './units/dotted-names.ts';
import { versionLine } from './args/version.ts';

const exitStatusHelp = {
  musterctl: `
Exit status:
  0  done
  1  it failed, or not all of it could be done
  2  the command line makes no sense
  3  the cluster cannot be reached`,
  fleetctl: `
Exit status:
  0  done
  1  it failed, not all of it could be done, or the cluster cannot be reached
  2  the command line makes no sense`,
};

/**
 * Defines the whole command line. Parse errors are thrown, they do not end the process.
 * @param first - the first word of the command line, if known. If it is a verb, only that verb is
 *   defined, which saves a tenth of the start-up time.
 */
export function createProgram(context: Context, first?: string): Command {
  const { programName } = context;
  const program = new Command(programName)
    .usage('[options] VERB …')
    .description('Runs systemd units on a cluster of machines.')
    .version(versionLine(programName), '-v, --version', 'print the version of this program')
    .helpOption('-h, --help', 'show help')
    .addHelpCommand(
      new Command('help')
        .argument('[verb]')
        .description('show help of a verb')
        .helpGroup(otherVerbs),
    )
    .exitOverride()
    .showSuggestionAfterError()
    .addHelpText('after', exitStatusHelp[programName])
    .addOption(
      new Option(
        '--endpoint <url>',
        `unix:/path, http://host:port or https://host:port (default: ${defaultEndpoints[programName]})`,
      ).env('MUSTER_ENDPOINT'),
    )
    .option('--cluster <name>', 'a cluster that you are logged in to, or the directory of a login')
    .option('--timeout <seconds>', 'give up after this time', parseSeconds)
    .addOption(new Option('--ca-file <file>', 'for https: PEM').env('MUSTER_CA_FILE'))
    .addOption(new Option('--cert-file <file>', 'for https: PEM').env('MUSTER_CERT_FILE'))
    .addOption(new Option('--key-file <file>', 'for https: PEM').env('MUSTER_KEY_FILE'))
    .option('--debug', 'tell of each request on standard error');
  addSshOptions(program);
  const only = first !== undefined && Object.hasOwn(verbs, first) ? verbs[first] : undefined;
  const all = [...Object.values(verbs), addComplete];
  for (const add of only === undefined ? all : [only]) add(program, context);
  program.hook('preAction', (_, verb) => preferDottedServices(context, verb));
  addHelp(program, context);
  if (programName === 'fleetctl') {
    addFleetctlOptions(program);
    allowNoUnits(program);
    readFleetctlEnvironment(program, context);
  }
  return program;
}

/** The verbs in the order in which the help lists them. */
export const verbs: Readonly<Record<string, (program: Command, context: Context) => void>> = {
  submit: addSubmit,
  load: addLoad,
  start: addStart,
  stop: addStop,
  unload: addUnload,
  restart: addRestart,
  scale: addScale,
  destroy: addDestroy,
  plan: addPlan,
  apply: addApply,
  sync: addSync,
  rollout: addRollout,
  cat: addCat,
  status: addStatus,
  explain: addExplain,
  journal: addJournal,
  events: addEvents,
  web: addWeb,
  'list-units': addListUnits,
  'list-unit-files': addListUnitFiles,
  'list-machines': addListMachines,
  metadata: addMetadata,
  cordon: addCordon,
  uncordon: addUncordon,
  drain: addDrain,
  move: addMove,
  reboot: addReboot,
  updates: addUpdates,
  machine: addMachine,
  brake: addBrake,
  cluster: addCluster,
  rebalance: addRebalance,
  ssh: addSsh,
  token: addToken,
  login: addLogin,
  context: addContext,
  certificate: addCertificate,
  init: addInit,
  join: addJoin,
  leave: addLeave,
  'fd-forward': addFdForward,
  verify: addVerify,
  completion: addCompletion,
  version: addVersion,
};
