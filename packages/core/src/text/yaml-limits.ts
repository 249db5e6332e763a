import type * as Yaml from 'yaml';

const maxLines = 500_000;
const maxDepth = 100;
const maxMebibytes = 4;

/** Tokens that are no content. The last three are marks of the lexer, and not in the text. */
const uncounted = new Set(['space', 'comment', 'newline', 'scalar', 'doc-mode', 'flow-error-end']);

/**
 * Returns why a text is too much for the YAML library, which needs up to a kilobyte of memory for
 * each word, and a stack frame for each level. It stops reading at the first limit.
 * @param yaml - the library, which musterctl loads only on demand
 * @param maxWords - how many keys, values and signs such as `:` and `,` the text may have
 */
export function yamlExcess(yaml: typeof Yaml, text: string, maxWords: number): string | null {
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
export function aliasTargets(yaml: typeof Yaml, document: Yaml.Document): Map<unknown, Yaml.Node> {
  const anchors = new Map<string, Yaml.Node>();
  const targets = new Map<unknown, Yaml.Node>();
  yaml.visit(document, {
    Node: (_, node) => {
      const target = yaml.isAlias(node) ? anchors.get(node.source) : undefined;
      if (target !== undefined) targets.set(node, target);
      if (node.anchor !== undefined) anchors.set(node.anchor, node);
    },
  });
  return targets;
}
