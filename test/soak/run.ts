/* `npm run soak -- 15` runs the steady campaign, and `npm run soak -- NAME` one of the others. */
const name = process.argv[2];
await import(
  ['mixed', 'neighbour', 'backlog', 'orders'].includes(name ?? '')
    ? `./${name}/campaign.js`
    : './steady.js'
);
