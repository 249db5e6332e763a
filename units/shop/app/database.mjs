// The shop asks through psql, so that it needs no npm packages. A busier one would use a driver.
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

const endMark = randomUUID();
/** All statements share one connection, because a login costs far more than a statement. */
let session;

/** Starts a psql that answers statements in turn. It ends at the first error, and fails the rest. */
function connect() {
  const psql = spawn('psql', ['-XAtq', '--set=ON_ERROR_STOP=1']);
  const waiting = [];
  let problem = '';
  psql.stderr.on('data', (text) => (problem += text));
  psql.stdin.on('error', () => {});
  psql.on('error', (error) => (problem += error.message));
  // An idle connection ends, because its server could be lost unnoticed.
  const idle = setTimeout(() => waiting.length === 0 && psql.kill(), 5000);
  createInterface({ input: psql.stdout }).on('line', (line) => {
    idle.refresh();
    if (line === endMark) waiting[0].resolve(waiting.shift().lines.join('\n'));
    else waiting[0].lines.push(line);
  });
  psql.on('close', () => {
    session = undefined;
    for (const { reject } of waiting) reject(new Error(problem.trim() || 'no answer within 10 s'));
  });
  return { psql, waiting };
}

function attempt(script) {
  const { psql, waiting } = (session ??= connect());
  const timer = setTimeout(() => psql.kill('SIGKILL'), 10_000);
  psql.stdin.write(script);
  const answer = new Promise((resolve, reject) => waiting.push({ resolve, reject, lines: [] }));
  return answer.finally(() => clearTimeout(timer));
}

/**
 * Runs a statement and returns its output. psql quotes a value in place of each `:'name'`.
 *
 * The statement is repeated if a kept connection fails, and for FAILOVER_SECONDS, in which a replica
 * can become the primary. A failed attempt may have been committed, so it must be idempotent.
 */
export async function query(statement, values = {}) {
  const escape = (value) => Buffer.from(value).toString('hex').replace(/../g, '\\x$&');
  const variables = Object.entries(values).map(([name, text]) => `\\set ${name} '${escape(text)}'`);
  const script = [...variables, `${statement};`, `\\echo ${endMark}`, ''].join('\n');
  const deadline = performance.now() + 1000 * Number(process.env.FAILOVER_SECONDS ?? 0);
  for (let isKept = session !== undefined; ; isKept = false) {
    try {
      return await attempt(script);
    } catch (error) {
      if (isKept) continue;
      if (performance.now() >= deadline) throw error;
      await sleep(1000);
    }
  }
}
