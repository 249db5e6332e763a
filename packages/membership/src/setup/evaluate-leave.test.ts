import { evaluateLeave } from './evaluate-leave.ts';

test.each([
  ['voter', [], 'last'],
  ['voter', ['worker'], 'refused'],
  ['voter learner', [], 'free'],
  ['voter learner-silent', [], 'refused'],
  ['learner voter', [], 'free'],
  ['voter voter', [], 'free'],
  ['voter voter voter', [], 'risky'],
  ['voter voter voter learner', [], 'free'],
  ['voter voter voter learner-silent', [], 'risky'],
  ['voter voter voter-silent', [], 'refused'],
  ['voter-silent voter voter', [], 'free'],
])('the first of "%s" leaves, with other machines %j: %s', (words, others, verdict) => {
  const servers = words.split(' ').map((word, i) => ({
    machine: `m${i}`,
    hostname: `m${i}`,
    isVoter: word.startsWith('voter'),
    answers: !word.endsWith('silent'),
  }));
  expect(evaluateLeave('m0', servers, others).type).toBe(verdict);
});
