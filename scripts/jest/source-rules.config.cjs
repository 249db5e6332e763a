/** `npm run lint:source` checks the rules that oxlint cannot express. */
module.exports = {
  rootDir: '../source-rules',
  transform: { '^.+\\.ts$': require.resolve('./transform.cjs') },
  testEnvironment: require.resolve('./environment.cjs'),
  maxWorkers: 1,
};
