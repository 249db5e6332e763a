import { hash as digest } from 'node:crypto';

/**
 * Puts a line before a generated service that ties it to its source. The generator cannot be run
 * again to check a file, because the order of its output changes.
 */
export function markGenerated(service: string, sourceHash: string): string {
  return `# Generated from a Quadlet file. sha1=${sha1(sourceHash + service)}\n${service}`;
}

/** Returns whether the text has this hash, or was generated from the text that has it. */
export function matchesHash(text: string, hash: string): boolean {
  return sha1(text) === hash || markGenerated(text.slice(text.indexOf('\n') + 1), hash) === text;
}

function sha1(text: string): string {
  return digest('sha1', text);
}
