/* `npm run soak -- 15` runs the steady campaign, and `npm run soak -- mixed 45` the mixed one. */
await import(process.argv[2] === 'mixed' ? './mixed/campaign.js' : './steady.js');
