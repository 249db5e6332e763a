/** The parts of the library `yaml` that read a text. musterctl loads it only on demand. */
interface YamlReader {
  readonly Lexer: new () => { lex(text: string): Iterable<string> };
  readonly Parser: new () => { next(token: string): Iterable<unknown>; stack: readonly unknown[] };
  readonly CST: { tokenType(token: string): string | null };
}

/** The parts of the library `yaml` that walk through a document. */
interface YamlWalker<Document, Node> {
  visit(document: Document, visitor: { Node: (key: unknown, node: Node) => void }): void;
  isAlias(node: unknown): node is { readonly source: string };
}

const maxLines = 500_000;
const maxDepth = 100;
const maxMebibytes = 4;

/** Tokens that are no content. The last three are marks of the lexer, and not in the text. */
const uncounted = new Set(['space', 'comment', 'newline', 'scalar', 'doc-mode', 'flow-error-end']);

/**
 * Returns why a text is too much for the YAML library, which needs up to a kilobyte of memory for
 * each word, and a stack frame for each level. It stops reading at the first limit.
 * @param maxWords - how many keys, values and signs such as `:` and `,` the text may have
 */
export function yamlExcess(yaml: YamlReader, text: string, maxWords: number): string | null {
  const parser = new yaml.Parser();
  let [lines, words, size] = [0, 0, 0];
  for (const token of new yaml.Lexer().lex(text)) {
    if (!uncounted.has(yaml.CST.tokenType(token) ?? '')) {
      words += 1;
      size += token.length;
    } else if (token.endsWith('\n')) lines += 1;
    if (lines > maxLines) return `it has more than ${maxLines} lines`;
    if (words > maxWords) return `it has more than ${maxWords} keys, values and signs`;
    if (size > maxMebibytes * 1024 ** 2)
      return `its keys and values have more than ${maxMebibytes} MiB`;
    // The parser works only while its results are taken.
    Array.from(parser.next(token));
    if (parser.stack.length > maxDepth) return `it is nested more than ${maxDepth} levels deep`;
  }
  return null;
}

/** Returns the node that each alias stands for. The library would search the document for each. */
export function aliasTargets<Document, Node extends { readonly anchor?: string }>(
  yaml: YamlWalker<Document, Node>,
  document: Document,
): Map<unknown, Node> {
  const anchors = new Map<string, Node>();
  const targets = new Map<unknown, Node>();
  yaml.visit(document, {
    Node: (_, node) => {
      const target = yaml.isAlias(node) ? anchors.get(node.source) : undefined;
      if (target !== undefined) targets.set(node, target);
      if (node.anchor !== undefined) anchors.set(node.anchor, node);
    },
  });
  return targets;
}
