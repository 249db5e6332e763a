import type { Command } from 'commander';
import { collectRepeatedOption } from '@muster/cli-base/args/option-values';
import type { BackupOptions } from '../../backups/save-backup.ts';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { textFormatOption } from '@muster/cli-base/output/print-data';

export function defineBackupVerb(verb: Command, context: CommandContext): void {
  verb
    .addOption(textFormatOption())
    .description("save the cluster to one file, without the units' data")
    .argument('<file>', 'the file to write')
    .option(
      '--recipient <key>',
      'encrypt for this public key of age; can be repeated',
      collectRepeatedOption,
    )
    .option('--without-files', 'leave out the uploaded files')
    .option('--force', 'replace the file if it exists')
    .action(async (file: string, options: BackupOptions) => {
      // Loaded on demand, because the help loads all verbs and does not need the backup code.
      const { saveBackup } = await import('../../backups/save-backup.ts');
      await saveBackup(context, file, options);
    });
}
