import { missingSandboxFeatures } from './sandbox-features.ts';

test.each([
  [['systemd/libsystemd-shared-257.so', 'libbpf.so.1.5.0'], {}],
  [['systemd/libsystemd-shared-252.so'], { lacksPortFilter: true }],
  [['systemd/libsystemd-shared-247.so'], { cannotConfine: true }],
  [[], { lacksPortFilter: true }],
])('a systemd that has loaded %j has the gaps %j', (libraries, gaps) => {
  const maps = libraries.map((name) => `7f00-7f10 r--p 00000000 fe:01 42 /usr/lib/${name}\n`);
  expect(missingSandboxFeatures(maps.join(''))).toEqual(gaps);
});

test('a container does not count as filtering ports', () => {
  expect(missingSandboxFeatures('/usr/lib/libbpf.so.1', true)).toEqual({ lacksPortFilter: true });
});
