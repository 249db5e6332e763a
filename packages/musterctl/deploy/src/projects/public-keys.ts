import { generatedSecretsOf, sshKeyTemplate } from '@muster/core/options/generated-secrets';
import { escapeControls } from '@muster/core/text/printable';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import type { CommandContext } from '@muster/cli-base/connection/context';
import type { OutputOptions } from '@muster/cli-base/output/print-data';

/** Prints the public half of each ssh key that the cluster has generated for these units. */
export async function printPublicKeys(
  { connect, terminal }: CommandContext,
  { units = [] }: ProjectApplyRequest,
  { output }: OutputOptions,
): Promise<void> {
  const names = units
    .flatMap(({ file }) => (file?.includes(sshKeyTemplate) ? parseUnitFile(file) : []))
    .flatMap(generatedSecretsOf)
    .map(({ name }) => name);
  if (names.length === 0) return;
  const print = (line: string) =>
    output === 'text' ? terminal.print(line) : terminal.printError(line);
  for (const { name, publicKey } of (await connect().credentials()).credentials) {
    if (publicKey === undefined || !names.includes(name)) continue;
    print('\nAdd this public key to the repository as a read-only deploy key, unless it has it:');
    print(escapeControls(publicKey));
  }
}
