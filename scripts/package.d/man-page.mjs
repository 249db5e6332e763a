// usage: man-page.mjs NAME.SECTION VERSION
// Prints a page of the reference as a man page. lowdown converts the Markdown, and this script adds
// the parts of a man page that the manual has no use for.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';

const manual = '/usr/share/doc/muster';
const pages = {
  'musterctl.1': ['docs/reference/generated/musterctl.md', 'control a muster cluster'],
  'musterd.8': ['docs/reference/generated/musterd.md', 'run the units of a muster cluster'],
  'muster.unit.5': [
    'docs/reference/generated/unit-options.md',
    'options of unit files in a muster cluster',
  ],
};
const [file, version] = process.argv.slice(2);
const [source, summary] = pages[file];
const [, name, section] = /(.*)\.(\d)/.exec(file);

/** Adapts text outside code blocks. The verbs of musterctl become subsections of VERBS. */
function adapt(text) {
  return text
    .replace(/^#{2,} (?=musterctl )|^#{3,} /gm, '### ')
    .replace(/^## (.*)/gm, (_, heading) => `# ${heading.toUpperCase()}`)
    .replace(/^### /gm, '## ')
    .replace(/\[([^\]]+)\]\((?![a-z]+:)([^)#\s]*)[^)\s]*\)/g, (_, label, target) =>
      target === '' ? label : `${label} (${path.join(manual, path.dirname(source), target)})`,
    );
}

// Every second part is a code block.
const parts = readFileSync(source, 'utf8')
  .replace(/^[^]*?^# .*/m, '')
  .split(/^( *```[^]*?^ *```)$/m)
  .map((part, index) => (index % 2 === 0 ? adapt(part) : part));
// The first code block of a program's page is its usage.
const synopsis = section === '5' ? [] : ['# SYNOPSIS', ...parts.splice(1, 1)];
const others = Object.keys(pages).filter((other) => other !== file);
const markdown = [
  `# NAME\n\n${name} - ${summary}`,
  ...synopsis,
  `# DESCRIPTION\n${parts.join('')}`,
  '# SEE ALSO',
  [...others, 'systemd.unit.5'].map((page) => page.replace(/(.*)\.(\d)/, '**$1**($2)')).join(', '),
  `The manual begins at ${manual}/docs/README.md.\n`,
].join('\n\n');

const date = new Date(process.env.SOURCE_DATE_EPOCH * 1000).toISOString().slice(0, 10);
const plain = ['autolink', 'intraemph', 'super'].map((extension) => `--parse-no-${extension}`);
const roff = execFileSync('lowdown', ['-Tman', '--out-no-smarty', ...plain], { input: markdown })
  .toString()
  // A terminal has no font for code, so man pages use bold.
  .replace(/\\f(?:C|\(C[RB]|\[C[RB]?\])/g, '\\fB')
  // groff may print - and ' as typographic characters, which a shell does not understand.
  .replace(/^[^.\n].*/gm, (line) => line.replace(/(?<!\\)-/g, '\\-').replaceAll("'", '\\(aq'))
  .replace(/^\.EX$[^]*?^\.EE$/gm, '.RS 4\n$&\n.RE');
// Without hyphenation and justification, options and paths stay in one piece.
process.stdout.write(`.\\" -*- coding: utf-8 -*-
.TH "${name.toUpperCase()}" "${section}" "${date}" "muster ${version}"
.nr HY 0
.nh
.ds AD l
.ad l
${roff}`);
