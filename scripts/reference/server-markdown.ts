export const code = (text: string): string => `\`${text}\``;

export const codeList = (texts: readonly string[]): string => texts.map(code).join(', ');

/** Joins the blocks that are not empty. */
export function blocks(...texts: readonly (string | undefined)[]): string {
  return texts.filter(Boolean).join('\n\n');
}

/** Returns a table, or the empty text if there are no rows. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '';
  return [head, head.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n');
}

/** Puts each item into the first section whose pattern matches its name, and renders the sections. */
export function inSections<Item extends { readonly name: string }>(
  patterns: Readonly<Record<string, RegExp>>,
  items: readonly Item[],
  render: (items: readonly Item[]) => string,
): Record<string, string> {
  const sections = Object.keys(patterns);
  const sectionOf = ({ name }: Item): string => {
    const section = sections.find((each) => patterns[each]?.test(name));
    if (section === undefined) throw new Error(`scripts/reference has no section for ${name}`);
    return section;
  };
  return Object.fromEntries(
    sections.map((each) => [each, render(items.filter((item) => sectionOf(item) === each))]),
  );
}
