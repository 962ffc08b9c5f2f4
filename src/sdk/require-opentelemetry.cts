/*
 * This file is CommonJS because bundlers accept a missing package only in a `require()` inside a
 * `try` block.
 */

module.exports = function requireOpenTelemetry(): unknown {
  try {
    return require('@opentelemetry/api');
  } catch {
    return undefined;
  }
};
