import { json } from 'node:stream/consumers';
import { Readable } from 'node:stream';
import { escapeControls } from '@muster/core/text/printable';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import type { Terminal } from '@muster/cli-base/output/terminal';
import type { LocalBundle } from '../files/local-bundle.ts';

/** The fields that lead from the index of an OCI folder to the ports of its image. */
interface OciFile {
  readonly manifests?: readonly { digest: string }[];
  readonly config?: { digest?: string; ExposedPorts?: object };
}

/** Warns of each unit that publishes none of the ports that its image exposes. */
export async function warnOfUnexposedPorts(
  terminal: Terminal,
  image: LocalBundle,
  units: readonly DirectoryUnit[],
): Promise<void> {
  const published = new Map(units.map((unit) => [templateOrName(unit.name), publishedPorts(unit)]));
  if ([...published.values()].flat().length === 0) return;
  // This is only advice, so an image that cannot be read gets none.
  const exposed = await readExposedPorts(image).catch((): string[] => []);

  for (const [unit, ports] of published) {
    if (exposed.length === 0 || ports.length === 0) continue;
    if (ports.some((port) => exposed.includes(port))) continue;
    const warning = `warning: ${unit} publishes the container's port ${ports.join(', ')}, but its image exposes only ${exposed.join(', ')}: if the program listens there, correct the last number of PublishPort=`;
    terminal.printError(escapeControls(warning));
  }
}

/** Leaves out ranges and variables. */
function publishedPorts({ options }: DirectoryUnit): string[] {
  return options
    .filter(({ section, name }) => section === 'Container' && name === 'PublishPort')
    .flatMap(({ value }) => /(?:^|:)(\d+)(?:\/\w+)?$/.exec(value)?.[1] ?? []);
}

async function readExposedPorts({ manifest, read }: LocalBundle): Promise<string[]> {
  const parse = async (path: string): Promise<OciFile> => {
    const entry = manifest.entries.find((each) => each.path === path);
    return entry?.type === 'file' ? ((await json(Readable.from(read(entry)))) as OciFile) : {};
  };
  const blob = (digest = '') => parse(`blobs/${digest.replace(':', '/')}`);

  let file = await parse('index.json');
  // Docker writes an index of indexes.
  while (file.manifests !== undefined) file = await blob(file.manifests[0]?.digest);
  const { ExposedPorts = {} } = (await blob(file.config?.digest)).config ?? {};
  return Object.keys(ExposedPorts).map((port) => port.replace(/\/.*/, ''));
}
