/** The console's files by name. scripts/bundle-console.js fills them in. */
export const assets: Readonly<Record<string, string>> = {};
