import { generatorPaths } from '@muster/core';
import { podmanVersionReader } from '@muster/systemd';

/** For each kind of systemd manager, a function that returns `Machine.podman`. */
export const readPodman = {
  system: podmanVersionReader(generatorPaths('system')),
  user: podmanVersionReader(generatorPaths('user')),
};
