import { mkdir, writeFile } from 'node:fs/promises';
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
  const state = `${directory}/apt`;
  for (const folder of ['lists/partial', 'archives/partial', 'none'])
    await mkdir(`${state}/${folder}`, { recursive: true });
  await writeFile(`${state}/status`, `${await lab.sh(1, 'cat /var/lib/dpkg/status')}\n`);
  const sources = await lab.sh(1, 'cat /etc/apt/sources.list');
  const [, url, release] = sources.split(' ');
  const otherSource = otherRelease === undefined ? '' : `deb ${url} ${otherRelease} main\n`;
  const preferred = otherRelease === undefined ? '' : `--target-release ${release}`;
  await writeFile(`${state}/sources.list`, `${sources}\n${otherSource}`);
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
  await sh(
    `apt-get -qq -c apt/apt.conf --error-on=any update
    apt-get -qq -c apt/apt.conf install --download-only ${preferred} ${packages}
    mkdir mirror
    for file in apt/archives/*.deb; do
      sum=$(sha256sum "$file" | cut -c-64)
      dpkg-deb --field "$file"
      printf 'Filename: ./%s.deb\\nSHA256: %s\\nSize: %s\\n\\n' $sum $sum $(stat -c %s "$file")
      mv "$file" mirror/$sum.deb
    done >mirror/Packages`,
    directory,
  );
  const source = `deb [trusted=yes] file:${directory}/mirror ./`;
  for (const { machine } of (await lab.status()).machines)
    await lab.sh(machine, `echo '${source}' >/etc/apt/sources.list`);
}
