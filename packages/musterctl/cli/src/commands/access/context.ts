import type { Command } from 'commander';
import { escapeControls } from '@muster/core/text/printable';
import { certificateExpiryOf } from '@muster/trust/validity';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { localApiSocket } from '@muster/cli-base/connection/endpoint-option';
import {
  savedClusterNames,
  readLogin,
  selectCluster,
  selectedCluster,
} from '@muster/cli-base/connection/logins';
import { textFormatOption, printData } from '@muster/cli-base/output/print-data';
import type { OutputOptions } from '@muster/cli-base/output/print-data';
import { formatTable } from '@muster/cli-base/output/table';
import { formatLocalDate } from '@muster/cli-base/output/time-text';

type Row = NonNullable<ReturnType<typeof readRow>>;

export function defineClusterContextVerb(verb: Command, context: CommandContext): void {
  verb
    .description('list the clusters that you are logged in to, or select one')
    .argument('[cluster]', 'name of a cluster')
    .addOption(textFormatOption())
    .action(async (cluster: string | undefined, { output }: OutputOptions) => {
      const { terminal, environment } = context;
      const names = savedClusterNames(environment);
      if (cluster !== undefined && !names.includes(cluster)) {
        throw new CommandFailedError(
          `you are not logged in to a cluster ${JSON.stringify(cluster)}: see "musterctl context"`,
        );
      }
      if (cluster !== undefined) selectCluster(cluster, environment);
      const rows = names.flatMap((name) => readRow(name, context) ?? []);
      if (output !== 'text') return printData(terminal, output, rows);
      if (rows.length === 0) {
        return terminal.printError('You are logged in nowhere: see `musterctl help login`.');
      }
      terminal.print(tableOf(rows).join('\n'));
      const first = environment['MUSTER_ENDPOINT'] ?? localApiSocket();
      if (first !== null) terminal.printError(`${first} is asked first, unless you add --cluster.`);
    });
}

/** Returns null after a warning if the login is damaged, so that the others are still listed. */
function readRow(cluster: string, { environment, terminal }: CommandContext) {
  try {
    const { tls, servers } = readLogin(cluster, environment);
    const { subject } = new (process.getBuiltinModule('node:crypto').X509Certificate)(tls.cert);
    return {
      cluster,
      isSelected: cluster === selectedCluster(environment),
      name: /^CN=(.*)$/m.exec(subject)?.[1] ?? '',
      role: /^OU=(.*)$/m.exec(subject)?.[1] ?? '',
      expiresAt: certificateExpiryOf(tls.cert),
      servers,
    };
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    terminal.printError(`warning: ${error.message}`);
    return null;
  }
}

function tableOf(rows: readonly Row[]): string[] {
  const cells = rows.map(({ isSelected, cluster, name, role, expiresAt, servers }) => {
    const hosts = servers.join(',').replaceAll('https://', '');
    const until = formatLocalDate(expiresAt);
    return [isSelected ? '*' : '', cluster, name, role, until, hosts].map(escapeControls);
  });
  return formatTable(['', 'CLUSTER', 'NAME', 'ROLE', 'UNTIL', 'SERVERS'], cells, false);
}
