// The library takes a third of musterctl's start-up time. Only CommonJS can load it on demand
// without a promise, in a way that the bundler follows.
exports.loadYaml = () => require('yaml');
