// Makes the manual's Markdown readable in a terminal. Headings, code and emphasis keep their marks.

export interface Layout {
  readonly width: number;
  /** Returns what a reader needs to find the target of a link, or null if the link's text is enough. */
  readonly describeLink: (target: string, text: string) => string | null;
}

/** The start of a line that begins a block: its indentation, and the mark of a list item. */
const blockStart = /^ *(?:[-*] |\d+\. )?/;

/** A word, in which code counts as one piece. */
const unbroken = /(?:`[^`]*`|[^ ])+/g;

/** This character keeps the command after a link on one line, until the text is wrapped. */
const noBreakSpace = '\u00a0';

export function renderMarkdown(markdown: string, layout: Layout): string {
  // Every second part is a code block.
  return markdown
    .split(/^( *```[^]*?^ *```)$/m)
    .flatMap((part, index) => (index % 2 === 1 ? indentCode(part) : renderProse(part, layout)))
    .join('\n\n');
}

function indentCode(block: string): string {
  const lines = block.split('\n').slice(1, -1);
  return lines.map((line) => (line === '' ? line : `    ${line}`)).join('\n');
}

function renderProse(prose: string, layout: Layout): string[] {
  return prose
    .replace(/^<!--[^]*?-->$|^!\[.*\)$/gm, '')
    .split(/\n{2,}/)
    .map((block) => block.replace(/^\n|\n$/g, ''))
    .filter((block) => block !== '')
    .map((block) => (/^ *\|/.test(block) ? renderTable : renderParagraphs)(block, layout))
    .map((block) => block.replaceAll(noBreakSpace, ' '));
}

/** Renders one paragraph, or the items of a list. */
function renderParagraphs(block: string, layout: Layout): string {
  return block
    .split(/\n(?= *(?:[-*]|\d+\.) )/)
    .map((item) => {
      const [mark = ''] = blockStart.exec(item) ?? [];
      const text = replaceLinks(item.slice(mark.length).replace(/\s*\n\s*/g, ' '), layout);
      return wrap(mark, text, layout.width);
    })
    .join('\n');
}

/** A table that is too wide becomes a list, in which each cell follows the name of its column. */
function renderTable(block: string, layout: Layout): string {
  const [head = [], , ...body] = block.split('\n').map((line) =>
    line
      .split(/(?<!\\)\|/)
      .slice(1, -1)
      .map((cell) => replaceLinks(cell.trim().replaceAll('\\|', '|'), layout)),
  );
  const widths = head.map((_, at) => Math.max(...[head, ...body].map((r) => r[at]?.length ?? 0)));
  const lines = [head, widths.map((width) => '-'.repeat(width)), ...body].map((row) =>
    row
      .map((cell, at) => cell.padEnd(widths[at] ?? 0))
      .join('  ')
      .trimEnd(),
  );
  if (lines.every(({ length }) => length <= layout.width)) return lines.join('\n');
  const entry = (cell: string, at: number): string[] => {
    const text = head[at] ? `${head[at]}: ${cell}` : cell;
    return cell === '' ? [] : [wrap(at === 0 ? '- ' : '    ', text, layout.width)];
  };
  return body.flatMap((row) => row.flatMap(entry)).join('\n');
}

function replaceLinks(text: string, { describeLink }: Layout): string {
  const codeOrLink = /`[^`]*`|\[((?:`[^`]*`|[^[\]`])+)\]\(([^)\s]+)\)/g;
  return text.replace(codeOrLink, (code, label?: string, target?: string) => {
    if (label === undefined || target === undefined) return code;
    const description = describeLink(target, label);
    return description === null ? label : `${label} (${description.replaceAll(' ', noBreakSpace)})`;
  });
}

/** Puts the mark before the first line, and indents the others as far. */
function wrap(mark: string, text: string, width: number): string {
  const lines: string[] = [];
  for (const word of text.match(unbroken) ?? []) {
    const last = lines.at(-1);
    if (last === undefined || mark.length + last.length + word.length >= width) lines.push(word);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  return mark + lines.join(`\n${' '.repeat(mark.length)}`);
}
