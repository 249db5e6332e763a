import { mayBeQuadlet, parseUnitFile, quadletTypeIn } from '@muster/core';
import type { ContainerRuntime } from '@muster/core';
import type { Provider } from './provider.ts';

/** Generates the service of a Quadlet file, and gets its images. */
export function imageProvider(containers: ContainerRuntime): Provider {
  return {
    mayBeNeeded: mayBeQuadlet,
    need: ({ unit, write }, { text }) => {
      if (!unit.endsWith('.service') || quadletTypeIn(parseUnitFile(text)) === null) return null;
      return async (attempt) => {
        const { hash, storedImage, progress, signal } = attempt;
        const source = { unit, hash, text: attempt.text, storedImage };
        if (write !== null) attempt.text = attempt.generated ??= await containers.generate(source);
        await containers.provideImages(source, (pulling) => progress({ pulling }), signal);
      };
    },
  };
}
