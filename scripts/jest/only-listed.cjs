const { readFileSync } = require('node:fs');

/** A filter for jest. It keeps the files that scripts/test has written to the file TEST_FILES. */
module.exports = function onlyListed(paths) {
  const listed = new Set(readFileSync(process.env.TEST_FILES, 'utf8').split('\n'));
  return { filtered: paths.filter((path) => listed.has(path)) };
};
