import type { ContainerRuntime } from '@muster/core/interfaces/containers';
import { mayBeQuadlet, quadletTypeIn } from '@muster/core/quadlet/stored-text';
import { parseUnitFile } from '@muster/core/unit-file/parser';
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
        const provide = () =>
          containers.provideImages(source, (pulling) => progress({ pulling }), signal);
        // A wrong file is refused before a long pull, unless the service depends on its image.
        const needsImage = text.includes('\nImageCheck=');
        if (needsImage) await provide();
        if (write !== null) attempt.text = attempt.generated ??= await containers.generate(source);
        if (!needsImage) await provide();
      };
    },
  };
}
