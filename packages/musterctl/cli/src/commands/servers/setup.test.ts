import { Command } from 'commander';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { defineSetupVerb } from './setup.ts';

function parse(...words: string[]): void {
  const program = new Command().exitOverride().configureOutput({ writeErr: () => {} });
  defineSetupVerb(program.command('setup'), {} as CommandContext);
  program.commands[0]?.action(() => {});
  program.parse(['setup', ...words], { from: 'user' });
}

test('ordinary hosts and packages are accepted', () => {
  expect(() => parse('kim@a.example:2222', '[::1]:22', '--install=g++,php8.4-fpm')).not.toThrow();
});

test.each(['a;id', 'a$(id)', '`id`@a', "a'b", 'a\nb', '-oProxyCommand=id', 'root@-v'])(
  'the host %j is refused',
  (host) => expect(() => parse('--', host)).toThrow('is invalid'),
);

test.each(['git;id', 'git$(id)', "git'", 'git,--purge', 'openssh-server-', './a.deb', 'lib*', ''])(
  'the package %j is refused',
  (name) => expect(() => parse('a', `--install=${name}`)).toThrow('names of Debian packages'),
);

test.each([
  '--certificates=lets-encrypt',
  '--certificates=http://ca.test/dir',
  '--certificates=https://a/\nUser=x',
  '--updates=nightly',
])('the setting %j is refused', (option) => expect(() => parse('a', option)).toThrow('is invalid'));
