import type { Command } from 'commander';
import { nullIfUnsupported } from '@muster/client';
import type { SchedulerPolicyBody } from '@muster/protocol';
import { CommandFailedError, UsageError } from '../args/errors.ts';
import { isDebianPackageName } from '../args/package-names.ts';
import { assertFreshResponse } from '../connection/api-errors.ts';
import type { CommandContext } from '../connection/context.ts';
import { checklistLines } from '../output/checklist-lines.ts';
import { yesOption } from '../output/confirm.ts';
import type { ConfirmOptions } from '../output/confirm.ts';
import { textFormatOption } from '../output/print-data.ts';
import { encryptionLine, setEncryption } from '../servers/encryption.ts';
import { firewallLines, readFirewallSetting, setFirewall } from '../servers/firewall.ts';

const etcdRestartNote =
  'Servers whose settings change restart their etcd, one at a time. Within 20 s, "musterctl servers -o wide" shows which are due. With fewer than three servers a restart pauses etcd, so it waits for "musterctl servers maintain" if a unit has OnPartition=stop.';

export function defineClusterVerb(cluster: Command, context: CommandContext): void {
  cluster.description('show or change the settings of the cluster');
  cluster
    .command('show', { isDefault: true })
    .description('show the settings, and who set them')
    .addOption(textFormatOption())
    .action(async () => {
      const { policy } = await context.connect().cluster();
      const firewall = await context.connect().firewall().catch(nullIfUnsupported);
      const encryption = await context.connect().encryption().catch(nullIfUnsupported);
      const all = { ...policy, ...(firewall && { firewall }), ...(encryption && { encryption }) };
      await context.printResult(all, policyLine(policy));
      if (encryption?.origin) context.printText(encryptionLine(encryption));
      if (firewall?.origin) context.printText(firewallLines(firewall).join('\n'));
      assertFreshResponse(context);
    });
  cluster
    .command('checklist')
    .description('list what is not set up for production, with the commands')
    .addOption(textFormatOption())
    .action(() => showChecklist(context));
  cluster
    .command('set')
    .description('change a setting; running units stay where they are')
    .argument(
      '<key=value>',
      'placement=spread|pack, rebalance=manual|auto, etcd=default|large, packages=NAME,…, dismiss=ITEM,…, encryption=on|off, firewall=on|off or firewall-allow=NETWORK,…',
    )
    .addOption(yesOption())
    .addOption(textFormatOption())
    .action(async (pair: string, options: ConfirmOptions) => {
      if (pair === 'encryption=on' || pair === 'encryption=off')
        return setEncryption(context, pair === 'encryption=on');
      const firewall = readFirewallSetting(pair);
      if (firewall !== null) return setFirewall(context, firewall, options);
      const setting = readSetting(pair);
      const policy = await context.connect().setPolicy(setting);
      await context.printResult(policy, policyLine(policy));
      if (setting.etcd !== undefined) context.printText(etcdRestartNote);
    });
}

async function showChecklist(context: CommandContext): Promise<void> {
  const { notSetUp } = (await context.connect().problems().catch(nullIfUnsupported)) ?? {};
  if (notSetUp === undefined)
    throw new CommandFailedError('this musterd is too old for the checklist: upgrade it');
  await context.printResult(notSetUp, () =>
    notSetUp.length === 0 ? ['Everything on the checklist is set up.'] : checklistLines(notSetUp),
  );
  const codes = notSetUp.map(({ code }) => code).join(',');
  if (notSetUp.some(({ isDismissed }) => !isDismissed))
    context.printText(`To hide them in status: musterctl cluster set dismiss=${codes}`);
  assertFreshResponse(context);
}

function policyLine({
  placement,
  rebalance,
  etcd,
  packages,
  dismiss,
  origin,
}: SchedulerPolicyBody): string {
  const how = origin === null ? 'as nobody has set otherwise' : `set by ${origin.by}`;
  const tuning = etcd === 'large' ? ' etcd=large' : '';
  const list = packages === undefined ? '' : ` packages=${packages.join(',')}`;
  const hidden = dismiss === undefined ? '' : ` dismiss=${dismiss.join(',')}`;
  return `placement=${placement} rebalance=${rebalance}${tuning}${list}${hidden} (${how})`;
}

type Setting = Partial<Omit<SchedulerPolicyBody, 'origin'>>;

/** The valid settings are listed here, because importing core's parser would slow the start. */
const settings = new Map<string, Setting>([
  ['placement=spread', { placement: 'spread' }],
  ['placement=pack', { placement: 'pack' }],
  ['rebalance=manual', { rebalance: 'manual' }],
  ['rebalance=auto', { rebalance: 'auto' }],
  ['etcd=default', { etcd: 'default' }],
  ['etcd=large', { etcd: 'large' }],
]);

function readPackages(list: string): string[] {
  const names = list.match(/[^, ]+/g) ?? [];
  const wrong = names.find((name) => !isDebianPackageName(name));
  if (wrong === undefined) return names;
  throw new UsageError(
    `${JSON.stringify(wrong)} must be the name of a Debian package, as in packages=nodejs,restic`,
  );
}

function readSetting(pair: string): Setting {
  const list = /^packages=(.*)$/s.exec(pair)?.[1];
  if (list !== undefined) return { packages: readPackages(list) };
  const items = /^dismiss=(.*)$/s.exec(pair)?.[1];
  if (items !== undefined) return { dismiss: items.match(/[^, ]+/g) ?? [] };
  const setting = settings.get(pair);
  if (setting !== undefined) return setting;
  throw new UsageError(
    `"${pair}" is none of ${[...settings.keys()].join(', ')}, packages=NAME, dismiss=ITEM, encryption=on, encryption=off, firewall=on, firewall=off, firewall-allow=NETWORK`,
  );
}
