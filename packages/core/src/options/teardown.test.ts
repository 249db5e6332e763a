import { unitFactsOf } from '../unit-facts/unit-facts.ts';
import { teardownsOverlap } from './teardown.ts';

function overlap(old: string, next = old): boolean {
  const of = (name: string, lines: string) => unitFactsOf(name, `[Service]\n${lines}\n`).teardown;
  return teardownsOverlap(of('old.service', old), of('new.service', next));
}

test.each([
  ['ExecStop=/bin/down', 'ExecStopPost=-/bin/down'],
  ['ExecStop=/bin/down %N', 'ExecStop=/bin/down old'],
  ["ExecStop=sh -c 'kill $MAINPID; rm /x'", "ExecStop=sh -c 'kill $MAINPID; rm /x'"],
  ['RuntimeDirectory=a b', 'RuntimeDirectory=b'],
  ['RuntimeDirectory=a', 'PIDFile=/var/run/a/pid'],
  ['[Socket]\nListenStream=%t/a.sock', '[Socket]\nListenStream=/run/a.sock'],
  ['[Socket]\nListenStream=80', '[Socket]\nListenStream=[::]:80'],
  ['[Mount]\nWhere=/srv', '[Mount]\nWhere=/srv/a'],
])('%j would undo %j', (old, next) => {
  expect(overlap(old, next)).toBe(true);
});

test.each([
  'ExecStop=/bin/kill -s QUIT ${MAINPID}',
  "ExecStop=sh -c 'kill $MAINPID; while kill -0 $MAINPID 2>&1; do sleep 1; done'",
  'ExecStop=/bin/sleep 5',
  'ExecStop=podman stop %n',
  'RuntimeDirectory=%N',
  'RuntimeDirectory=a\nRuntimeDirectoryPreserve=yes',
])('%j is harmless in a rename', (lines) => {
  expect(overlap(lines)).toBe(false);
});
