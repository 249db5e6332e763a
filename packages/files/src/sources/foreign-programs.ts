/** A compiled program or library in a bundle. */
export interface ProgramFile {
  readonly path: string;
  /** `macOS`, `Windows`, or systemd's name for a processor. */
  readonly platform: string;
}

const buildRemedy = 'install on a machine with "build:" in muster.yaml';

const elfMachines = new Map([
  [40, 'arm'],
  [62, 'x86-64'],
  [183, 'arm64'],
  [243, 'riscv64'],
]);

/** Returns the platform of a program or a library from its first bytes, or null for other files. */
export function platformOf(
  file: { path: string; isExecutable: boolean },
  start: Uint8Array,
): string | null {
  if (start.length < 20 || !(file.isExecutable || /\.(?:node|pyd|dylib|so[.\d]*)$/.test(file.path)))
    return null;
  const header = Buffer.from(start.subarray(0, 20));
  const magic = header.readUInt32BE(0);
  if (magic === 0x7f454c46) return elfMachines.get(header.readUInt16LE(18)) ?? null;
  // The .dll and .exe files of .NET run on Linux too, and pip brings launchers that it never runs there.
  if (header.toString('latin1', 0, 2) === 'MZ')
    return /\.(?:node|pyd)$|(?:^|\/)[^./]*$/.test(file.path) ? 'Windows' : null;
  // A universal binary begins like a Java class, whose next number is a version from 45 on.
  const isUniversal = magic === 0xcafebabe && header.readUInt32BE(4) < 45;
  return magic === 0xcffaedfe || isUniversal ? 'macOS' : null;
}

/**
 * Returns the programs that none of these processors can run. A library that brings builds for several
 * platforms counts only if none of them fits, and so does the rest of the bundle.
 */
export function findForeignPrograms(
  programs: readonly ProgramFile[],
  architectures: readonly string[],
): ProgramFile[] {
  const libraryOf = ({ path }: ProgramFile): string =>
    /^.*(?:node_modules|site-packages)\/[^/]+/.exec(path)?.[0].replace(/^.*node_modules\//, '') ??
    '';
  // fsevents is an optional part of many tools, which load it only on macOS.
  const groups = [...Map.groupBy(programs, libraryOf)].filter(
    ([library]) => library !== 'fsevents',
  );
  const fits = ({ platform }: ProgramFile): boolean =>
    !['macOS', 'Windows'].includes(platform) &&
    (architectures.length === 0 || architectures.includes(platform));
  return groups.flatMap(([, group]) => (group.some(fits) ? [] : group));
}

/**
 * Warns of the programs that no machine can run, or else of those that only some can.
 * @param mayRunAnywhere - false if the unit selects its machines, perhaps by their processor
 */
export function foreignProgramWarnings(
  programs: readonly ProgramFile[],
  architectures: readonly string[],
  mayRunAnywhere: boolean,
): { path: string; problem: string }[] {
  const target = ['Linux', architectures.join(' or ')].filter(Boolean).join(' on ');
  const remedy = (path: string): string =>
    /(?:^|\/)node_modules\//.test(path)
      ? `run "${npmCommand(architectures)}", or ${buildRemedy}`
      : `build or install it for ${target}`;
  const onAll = findForeignPrograms(programs, architectures).map(({ path, platform }) => ({
    path,
    problem: `was built for ${platform}, and cannot run on the machines: ${remedy(path)}`,
  }));
  if (onAll.length > 0 || !mayRunAnywhere) return onAll;
  return architectures.flatMap((architecture) =>
    findForeignPrograms(programs, [architecture]).map(({ path, platform }) => ({
      path,
      problem: `was built for ${platform}, and cannot run on the machines with ${architecture}: add a build for them, or select the others with MachineMetadata=`,
    })),
  );
}

function npmCommand([architecture = 'x86-64']: readonly string[]): string {
  const cpu = architecture === 'x86-64' ? 'x64' : architecture;
  return `npm ci --omit=dev --os=linux --cpu=${cpu} --libc=glibc`;
}

/** Returns the problem of a link to a path of Windows, such as the junctions that pnpm makes there. */
export function windowsLinkProblem(target: string): string | null {
  if (!/^(?:[a-z]:[\\/]|\\\\)/i.test(target)) return null;
  return `is a link to ${target}, which only Windows has: install without links, as with "pnpm install --node-linker=hoisted", or ${buildRemedy}`;
}

/** Returns the problem of a `pyvenv.cfg` whose environment needs another Python than the system's. */
export function foreignVenvProblem(path: string, content: Buffer): string | null {
  if (!/(?:^|\/)pyvenv\.cfg$/.test(path)) return null;

  const home = /^home\s*=\s*(.*\S)/m.exec(content.toString())?.[1];
  if (home === undefined || /^(?:\/usr)?\/bin\/?$/.test(home)) return null;
  return `needs the Python in ${home}, which the machines may lack: create the environment with /usr/bin/python3 on their system, or ${buildRemedy}`;
}
