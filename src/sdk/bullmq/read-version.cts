/* This file is CommonJS because some versions of Node.js warn when an ES module imports JSON. */

module.exports = function readVersion(): unknown {
  try {
    return require('bullmq/package.json').version;
  } catch {
    return undefined;
  }
};
