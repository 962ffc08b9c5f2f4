/*
 * This file is CommonJS because a literal `require()` is the only synchronous, lazy import that
 * both Node.js and bundlers follow.
 */

module.exports = function requireWs(): unknown {
  return require('ws');
};
