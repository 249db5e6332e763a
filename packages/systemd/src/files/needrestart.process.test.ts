import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ManagedUnitFiles } from './unit-files.ts';

const snippet = readFileSync(
  join(import.meta.dirname, '../../../../packaging/needrestart.conf'),
  'utf8',
);
const directory = mkdtempSync(join(tmpdir(), 'muster-needrestart-'));
afterAll(() => rmSync(directory, { recursive: true }));

test("needrestart's configuration exempts muster's etcd and units, and nothing else", () => {
  const own = ['web@1.service', String.raw`a\x2db.service`];
  const files = new ManagedUnitFiles(directory, join(directory, 'guard'));
  const text = '[Service]\nExecStart=/bin/true\n';
  const hash = createHash('sha1').update(text).digest('hex');
  for (const name of own) files.write(name, { hash, text }, []);
  writeFileSync(join(directory, 'other.service'), text);
  writeFileSync(join(directory, 'empty.service'), '');
  const others = ['musterd.service', 'other.service', 'empty.service', 'my-web@1.service'];

  const program = `use strict; use warnings FATAL => 'all'; my %nrconf;
    ${snippet.replace('/run/systemd/system', directory)}
    my $rules = $nrconf{override_rc};
    print join ' ', grep { my $name = $_; grep { $name =~ /$_/ && !$rules->{$_} } keys %$rules } @ARGV;`;
  const exempt = [...own, 'muster-etcd.service'];
  const said = execFileSync('perl', ['-e', program, ...exempt, ...others], { encoding: 'utf8' });
  expect(said.split(' ')).toEqual(exempt);
});
