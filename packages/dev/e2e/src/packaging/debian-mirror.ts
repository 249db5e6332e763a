import { mkdir, readFile, writeFile } from 'node:fs/promises';
import type { Lab } from '@muster/lab/lab';
import { sh } from '@muster/lab/packages';

/**
 * The lab has no way out, so this system fetches from Debian what `apt install` would fetch on
 * machine 1. These packages become the only source of each machine.
 * @param directory - is mounted in the machines; paths in `packages` are relative to it
 * @param otherRelease - gives only the packages that are named as `NAME/RELEASE`, and what they need
 */
export async function mirrorDebian(
  lab: Lab,
  directory: string,
  packages: string,
  otherRelease?: string,
): Promise<void> {
  const sources = await lab.sh(1, 'cat /etc/apt/sources.list');
  const [, url, release] = sources.split(' ');
  const otherSource = otherRelease === undefined ? '' : `deb ${url} ${otherRelease} main\n`;
  const preferred = otherRelease === undefined ? '' : `--target-release ${release}`;
  await configureApt(directory, `${sources}\n${otherSource}`);
  await download(lab, 1, directory, `install ${preferred} ${packages}`);
  await addToMirror(directory, 'Packages');
  const source = `deb [trusted=yes] file:${directory}/mirror ./`;
  for (const { machine } of (await lab.status()).machines)
    await lab.sh(machine, `echo '${source}' >/etc/apt/sources.list`);
}

/**
 * Adds what the machines need for a full upgrade to the mirror of `mirrorDebian`, and gives it the
 * suites of Debian's archive for both releases.
 */
export async function mirrorNextRelease(
  lab: Lab,
  directory: string,
  { from, to }: { readonly from: string; readonly to: string },
): Promise<void> {
  const sources = await readFile(`${directory}/apt/sources.list`, 'utf8');
  await configureApt(directory, sources.replaceAll(from, to));
  for (const { machine } of (await lab.status()).machines)
    await download(lab, machine, directory, 'dist-upgrade tzdata-legacy linux-sysctl-defaults');
  await addToMirror(directory, 'Packages.next');
  for (const [release, index] of [
    [from, 'Packages'],
    [to, 'Packages.next'],
  ])
    await sh(
      `list=main/binary-$(dpkg --print-architecture)/Packages
      install -Dm 644 ${index} dists/${release}/$list; cd dists/${release}
      printf 'Origin: Debian\\nLabel: Debian\\nCodename: ${release}\\nDate: %s\\nComponents: main\\nSHA256:\\n %s %s %s\\n' \\
        "$(date -Ru)" $(sha256sum $list | cut -c-64) $(stat -c %s $list) $list >Release`,
      `${directory}/mirror`,
    );
}

async function configureApt(directory: string, sources: string): Promise<void> {
  const state = `${directory}/apt`;
  for (const folder of ['lists/partial', 'archives/partial', 'none'])
    await mkdir(`${state}/${folder}`, { recursive: true });
  await writeFile(`${state}/sources.list`, sources);
  await writeFile(
    `${state}/apt.conf`,
    `Dir::State "${state}";
Dir::State::status "${state}/status";
Dir::Cache "${state}";
Dir::Etc::SourceList "${state}/sources.list";
Dir::Etc::SourceParts "${state}/none";
APT::Install-Recommends "true";
#clear APT::Update;
#clear DPkg;
`,
  );
  await sh('touch apt/status; apt-get -qq -c apt/apt.conf --error-on=any update', directory);
}

/** Fetches what this command of apt-get would fetch on a machine. */
async function download(lab: Lab, machine: number, directory: string, command: string) {
  const status = await lab.sh(machine, 'cat /var/lib/dpkg/status');
  await writeFile(`${directory}/apt/status`, `${status}\n`);
  await sh(`apt-get -qq -c apt/apt.conf --download-only ${command}`, directory);
}

async function addToMirror(directory: string, index: string): Promise<void> {
  await sh(
    `mkdir -p mirror
    for file in apt/archives/*.deb; do
      sum=$(sha256sum "$file" | cut -c-64)
      dpkg-deb --field "$file"
      printf 'Filename: ./%s.deb\\nSHA256: %s\\nSize: %s\\n\\n' $sum $sum $(stat -c %s "$file")
      mv "$file" mirror/$sum.deb
    done >mirror/${index}`,
    directory,
  );
}
