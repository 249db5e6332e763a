import { globSync } from 'node:fs';
import { posix, relative } from 'node:path';
import { shortList } from '@muster/core/text/first-few';

const extensions = [
  'html htm xhtml css js mjs wasm webmanifest rss atom xsl pdf',
  'png jpg jpeg jfif gif svg webp avif ico bmp glb woff woff2 ttf otf eot',
  'mp3 m4a aac ogg oga opus wav flac mp4 ogv webm mov vtt',
];

/** Dumps, notes and configuration are often text, XML or JSON, so only known names of those count. */
const names = [
  'robots.txt humans.txt llms.txt ads.txt app-ads.txt manifest.json',
  'sitemap.xml feed.xml rss.xml atom.xml index.xml',
];

const patternLines = [
  '*/ /.well-known/* /sitemap*.xml',
  ...extensions.map((line) => line.replace(/\S+/g, '*.$&')),
  ...names.map((line) => line.replace(/\S+/g, '*/$&')),
];

/** The lines of a Caddyfile's matcher for all files but those that are meant for visitors. */
export const unlistedFilesMatcher = patternLines.map((line) => `not path ${line}`).join('\n\t\t');

/** Names the files in the working directory that a site would not serve, because a page may need them. */
export function unlistedFilesNotes(): string[] {
  const patterns = patternLines.join(' ').replaceAll('.', '\\.').replaceAll('*', '.*').split(' ');
  const listed = new RegExp(`^(?:${patterns.join('|')})$`, 'i');
  const exclude = ['units', 'README*', '**/node_modules'];
  const unlisted = globSync('**', { exclude, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => posix.join(relative('.', parentPath), name))
    .filter((path) => !listed.test(`/${path.replaceAll('\\', '/')}`));
  if (unlisted.length === 0) return [];
  return [
    `Visitors get 404 for these, unless units/Caddyfile lists them: ${shortList(unlisted.sort())}`,
  ];
}
