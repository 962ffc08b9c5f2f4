/* All lists of routes. They are registered in the alphabetical order of their export names. */

export * from './auth/routes.ts';
export * from './bullmq/routes.ts';
export * from './cluster/routes.ts';
export * from './custom/routes.ts';
export * from './jobs/routes.ts';
export * from './journal/routes.ts';
export * from './kv/routes.ts';
export * from './services/routes.ts';
export * from './txn/routes.ts';
