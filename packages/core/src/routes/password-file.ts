const maxUsers = 100;

/**
 * The hashes that crypt(3) checks in a few milliseconds: bcrypt with a cost of up to 6, and
 * SHA-256 or SHA-512 with up to 10,000 rounds. HAProxy computes one for each request, and serves
 * nobody else on that thread meanwhile.
 */
const fastHash =
  /^\$(?:2[aby]\$0[4-6]\$[./A-Za-z\d]{53}|[56]\$(?:rounds=(?:[1-9]\d{3}|10000)\$)?[./A-Za-z\d]{1,16}\$(?:[./A-Za-z\d]{43}){1,2})$/;
const slowHash = /^\$(?:2[aby]\$(?!0[0-6])\d\d|[56]\$rounds=(?!10000\$)\d{5,})\$/;

const remedy = 'create the line with "htpasswd -nB USER"';

/**
 * Parses the htpasswd file of `RouteAuth=`, and returns each user's hash. On error, it returns the
 * problem as a phrase, which quotes nothing from the file because all readers of the API see it.
 */
export function parsePasswordFile(text: string): ReadonlyMap<string, string> | string {
  const users = new Map<string, string>();
  for (const [index, written] of text.split('\n').entries()) {
    const line = written.trim();
    if (line === '' || line.startsWith('#')) continue;
    const [, user, hash = ''] = /^(\w[\w.@+-]{0,63}):(.*)$/.exec(line) ?? [];
    const where = `line ${index + 1}`;
    if (user === undefined)
      return `${where} is not USER:HASH, with up to 64 letters, digits and "_.@+-" in the name: ${remedy}`;
    if (slowHash.test(hash))
      return `${where} has a hash that is slow enough to stall the proxy: ${remedy}, without -C`;
    if (!fastHash.test(hash)) return `${where} has no bcrypt or SHA-2 hash: ${remedy}`;
    if (users.has(user)) return `${where} repeats the user of an earlier line: remove one of them`;
    if (users.set(user, hash).size > maxUsers) return `it has more than ${maxUsers} users`;
  }
  return users.size > 0 ? users : `it has no user: ${remedy}`;
}
