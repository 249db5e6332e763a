import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

/** The licences that a bundled library may have. None asks for more than a copy of its notice. */
const allowedLicenses = [
  '0BSD',
  'Apache-2.0',
  'BlueOak-1.0.0',
  'BSD-2-Clause',
  'BSD-3-Clause',
  'ISC',
  'MIT',
];

/** The package.json of these has no single SPDX identifier, so this is what their licence files say. */
const licensesFromFiles = {
  '@nornagon/put 0.0.8': 'MIT',
  'jsbi 2.0.5': 'Apache-2.0',
  'map-stream 0.1.0': 'MIT',
  'pause-stream 0.0.11': 'MIT',
};

/**
 * Returns the licences of the npm packages that these files belong to, as one text. Throws if one of
 * them is not allowed.
 */
export function licensesOf(files) {
  const directories = files.flatMap(
    (file) => file.match(/.*node_modules\/(?:@[^/]+\/)?[^/]+/) ?? [],
  );
  const texts = [...new Set(directories)].map(licenseOf);
  return [...new Set(texts)].sort().join('\n\n');
}

function licenseOf(directory) {
  const read = (file) => readFileSync(path.join(directory, file), 'utf8');
  const manifest = JSON.parse(read('package.json'));
  const library = `${manifest.name} ${manifest.version}`;
  const license = licensesFromFiles[library] ?? manifest.license;
  if (!allowedLicenses.includes(license)) {
    const found = license === undefined ? 'no licence' : `the licence ${JSON.stringify(license)}`;
    throw new Error(
      `the bundled library ${library} declares ${found}, but only ${allowedLicenses.join(', ')} are allowed. ` +
        `Use another library, or read its licence in ${directory} and add it to scripts/package.d/licenses.mjs.`,
    );
  }
  const files = readdirSync(directory).filter((file) => /^(licen[cs]e|copying|notice)/i.test(file));
  return [`==== ${library} (${license}) ====`, ...files.sort().map(read)].join('\n\n');
}
