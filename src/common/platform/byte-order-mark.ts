// The build replaces this module with a copy of the one function: see scripts/bundle-inlined.js.
export { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
