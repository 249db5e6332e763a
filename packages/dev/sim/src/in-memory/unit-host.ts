import type { BundleMountHost } from '@muster/core/interfaces/bundle-store';
import type { FakeSystemd } from '@muster/systemd/fake/fake';

/** Returns the host of a systemd in memory, on which bundles can be mounted anywhere. */
export function memoryUnitHost(systemd: () => Pick<FakeSystemd, 'texts'>): BundleMountHost {
  return {
    isUserManager: false,
    specifiers: {},
    ownDirectories: [],
    hostsFile: '/run/muster/hosts',
    provideHostsFile: () => undefined,
    look: async () => 'creatable',
    identityOf: async () => null,
    isNoexec: () => false,
    writtenText: (unit) => systemd().texts.get(unit) ?? null,
    markAdapted: (text) => text,
  };
}
