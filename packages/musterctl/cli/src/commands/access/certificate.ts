import type { Command } from 'commander';
import type { ApiClient } from '@muster/client/client';
import type { IdentityBody } from '@muster/protocol/bodies';
import { describeRole } from '@muster/trust/tokens';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import {
  machineArgHelp,
  machinesWithName,
  matchesMachine,
} from '@muster/cli-base/connection/find-machine';
import { confirm, yesOption } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import { textFormatOption, printData } from '@muster/cli-base/output/print-data';
import type { OutputOptions } from '@muster/cli-base/output/print-data';
import { formatTable } from '@muster/cli-base/output/table';
import { formatLocalDate } from '@muster/cli-base/output/time-text';

export function defineCertificateVerb(
  certificate: Command,
  { terminal, connect, printResult }: CommandContext,
): void {
  certificate.description('list or revoke the logins of people, programs and machines');
  certificate
    .command('list')
    .description('list the people, programs and machines that have certificates')
    .addOption(textFormatOption())
    .action(async () => {
      const { certificates } = await connect().certificates();
      const header = ['NAME', 'ROLE', 'HOSTNAME', 'UNTIL', 'STATE'];
      await printResult(certificates, () => formatTable(header, certificates.map(cellsOf), false));
    });
  certificate
    .command('revoke')
    .description('revoke the access of a person, program or machine')
    .argument('<name>', `a name, or a machine: ${machineArgHelp}`)
    .addOption(yesOption())
    .addOption(textFormatOption())
    .action(async (text: string, options: ConfirmOptions & OutputOptions) => {
      const client = connect();
      const { name, role, hostname } = await findHolder(client, text);
      if (hostname !== null) {
        await confirm(terminal, options, `Cut off ${hostname}, and place its units elsewhere?`);
      }
      // Read the tokens first, because callers who revoke themselves lose access afterwards.
      const tokens = hostname === null ? await tokensMadeBy(client, name) : [];
      const revoked = await client.revokeCertificates(name);
      if (options.output !== 'text') return printData(terminal, options.output, revoked);
      terminal.print(`The certificates of ${hostname ?? name} (${role}) are revoked.`);
      if (hostname !== null) {
        terminal.print('With a token it can join again: see `musterctl token list`.');
      } else if (tokens.length > 0) {
        terminal.printError(
          `warning: tokens that ${name} has made are still valid: ${tokens.join(', ')}; see "musterctl token list" and "token revoke"`,
        );
      }
    });
}

/** Returns the ids of the tokens that an admin created for others. They survive a revocation. */
async function tokensMadeBy(client: ApiClient, admin: string): Promise<readonly string[]> {
  const { tokens } = await client.tokens();
  return tokens
    .filter(({ name, createdBy }) => name !== admin && createdBy.startsWith(`${admin}@`))
    .map(({ id }) => id);
}

function cellsOf({ name, hostname, expiresAt, state, ...rights }: IdentityBody): string[] {
  return [name, describeRole(rights), hostname ?? '-', formatLocalDate(expiresAt), state];
}

async function findHolder(client: ApiClient, text: string): Promise<IdentityBody> {
  const { certificates } = await client.certificates();
  const named = certificates.find(({ name }) => name === text);
  if (named !== undefined) return named;
  const ids = (await machinesWithName(client, text)).map(({ id }) => id);
  const machines = certificates.filter(
    ({ name: id, hostname }) =>
      hostname !== null &&
      (ids.includes(id) || matchesMachine({ id, hostname, address: null }, text)),
  );
  const [only, ...others] = machines;
  if (only !== undefined && others.length === 0) return only;
  throw new CommandFailedError(
    only === undefined
      ? `${JSON.stringify(text)} has no certificate: see "musterctl certificate list", and "token list" for tokens`
      : `several machines are "${text}": ${machines.map(({ name }) => name).join(', ')}`,
  );
}
