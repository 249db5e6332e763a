/** The parsing API of the `yaml` library. It is passed in, as musterctl loads it lazily. */
interface YamlReader {
  readonly Lexer: new () => { lex(text: string): Iterable<string> };
  readonly Parser: new () => { next(token: string): Iterable<unknown>; stack: readonly unknown[] };
  readonly CST: { tokenType(token: string): string | null };
}

/** The parts of the `yaml` library that traverse a document. */
interface YamlWalker<Document, Node> {
  visit(document: Document, visitor: { Node: (key: unknown, node: Node) => void }): void;
  isAlias(node: unknown): node is { readonly source: string };
}

const maxLines = 500_000;
const maxDepth = 100;
const maxMebibytes = 4;

/** Token types that are not content. The last three are markers that the lexer inserts. */
const uncounted = new Set(['space', 'comment', 'newline', 'scalar', 'doc-mode', 'flow-error-end']);

/**
 * Returns why a text is too large for the YAML library, or null. The library needs up to a kilobyte
 * of memory for each word, and a stack frame for each level. Reading stops at the first limit.
 * @param maxWords - how many keys, values and signs such as `:` and `,` the text may have
 */
export function yamlLimitProblem(yaml: YamlReader, text: string, maxWords: number): string | null {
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
    // The parser is a generator, so it advances only when its results are consumed.
    Array.from(parser.next(token));
    if (parser.stack.length > maxDepth) return `it is nested more than ${maxDepth} levels deep`;
  }
  return null;
}

/** Resolves all YAML aliases in one pass. The library would search the document for each one. */
export function yamlAliasTargets<Document, Node extends { readonly anchor?: string }>(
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
