import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

/** Returns the licences of the npm packages that these files belong to, as one text. */
export function licensesOf(files) {
  const directories = files.flatMap(
    (file) => file.match(/.*node_modules\/(?:@[^/]+\/)?[^/]+/) ?? [],
  );
  const texts = [...new Set(directories)].map(licenseOf);
  return [...new Set(texts)].sort().join('\n\n');
}

function licenseOf(directory) {
  const read = (file) => readFileSync(path.join(directory, file), 'utf8');
  const { name, version, license = 'see below' } = JSON.parse(read('package.json'));
  const files = readdirSync(directory).filter((file) => /^(licen[cs]e|copying|notice)/i.test(file));
  return [`==== ${name} ${version} (${license}) ====`, ...files.sort().map(read)].join('\n\n');
}
