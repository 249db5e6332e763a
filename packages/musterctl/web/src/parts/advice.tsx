import { useRef, useState } from 'preact/hooks';
import { splitCommand, withHostNames } from '../model/problems.ts';
import { sanitizeText } from '../model/text.ts';
import { usePage } from './hooks.ts';
import { LinkedText } from './text.tsx';

/** Shows musterd's advice, which has one step in each line. */
export function Advice({ of }: { of: string }) {
  const steps = of.split('\n').map(splitCommand);
  return (
    <>
      {steps.map(({ prose, command }) => (
        <div class="advice">
          <LinkedText of={prose} />
          {command && <Command key={command} of={command} />}
        </div>
      ))}
    </>
  );
}

function Command({ of }: { of: string }) {
  const text = sanitizeText(withHostNames(usePage().cluster, of));
  const code = useRef<HTMLElement>(null);
  const [label, setLabel] = useState('Copy');
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      setLabel('Copied');
    } catch {
      // A page without HTTPS has no clipboard, so the user has to copy the selection.
      if (code.current) getSelection()?.selectAllChildren(code.current);
      setLabel('Selected');
    }
  };
  return (
    <div class="command">
      <code ref={code}>{text}</code>
      <button onClick={() => void copy()} onBlur={() => setLabel('Copy')}>
        {label}
      </button>
    </div>
  );
}

/** Shows musterd's checklist of the things that a cluster in production should have. */
export function NotSetUp({ isOpen = false }: { isOpen?: boolean }) {
  const all = usePage().cluster.answers.problems.notSetUp;
  const items = all.filter(({ isDismissed }) => !isDismissed);
  if (items.length === 0) return null;
  const codes = all.map(({ code }) => code).join(',');
  return (
    <details class="not-set-up" open={isOpen}>
      <summary>Not set up: {items.map(({ title }) => title).join(', ')}</summary>
      {items.map(({ code, title, remedy }) => (
        <Advice key={code} of={`${title}: ${remedy}`} />
      ))}
      <Advice of={`To hide them: musterctl cluster set dismiss=${codes}`} />
    </details>
  );
}
