import type { Figure } from './part.ts';
import { renderResults } from './results.ts';

function render(
  target: Omit<Figure, 'what'>,
  ours: number[],
  theirs: number[],
  failures: string[] = [],
): string {
  const figure = { what: 'row', ...target };
  const samples = [
    ...ours.map((value) => ({ product: 'muster' as const, figure, value })),
    ...theirs.map((value) => ({ product: 'Nomad' as const, figure, value })),
  ];
  return renderResults([figure], { samples, failures }, 3).replaceAll(/ +/g, ' ');
}

test.each([
  [{ times: 1 }, [30, 1, 2], [4, 4, 4], '2 (1 to 30) | 4 | 0.50 | <= 1 x Nomad | met'],
  [{ times: 0.5 }, [3, 3, 3], [4, 4, 4], '3 | 4 | 0.75 | <= 0.5 x Nomad | NOT MET'],
  [{ times: 1 }, [0, 0, 0], [0, 0, 0], '0 | 0 | - | <= 1 x Nomad | met'],
  [{ times: 1 }, [1, 1, 1], [0, 0, 0], '1 | 0 | - | <= 1 x Nomad | NOT MET'],
  [{ times: 1 }, [1, 1, 1], [], '1 | FAILED | - | <= 1 x Nomad | NOT MET (incomplete)'],
  [{ most: 5, isMusterOnly: true as const }, [5, 5, 5], [], '5 | - | - | <= 5 | met'],
  [
    { times: 1, isHarm: true as const },
    [0, 9, 0],
    [0, 0, 0],
    '0 (0 to 9) | 0 | - | <= 1 x Nomad | NOT MET',
  ],
  [{}, [2, 2, 2], [1, 1, 1], '2 | 1 | 2.00 | - |'],
])('the target %j judges %j beside %j', (target, ours, theirs, cells) => {
  expect(render(target, ours, theirs)).toContain(`| row | ${cells} |`);
});

test('a failed sample stands beside the others, with its cause', () => {
  const text = render({ times: 1 }, [1, 2], [4, 4, 4], ['sample 2: no leader']);
  expect(text).toContain('2 (1 to 2), 1 of 3 FAILED | 4 | 0.50 | <= 1 x Nomad | NOT MET');
  expect(text).toContain('- sample 2: no leader');
});
