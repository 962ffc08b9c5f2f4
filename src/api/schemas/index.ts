/* The response schemas that several routes share. Only the OpenAPI document loads them. */

export * from './access.ts';
export * from './cluster.ts';
export * from './jobs.ts';
export * from './journal.ts';
export * from './keys.ts';
export * from './machines.ts';
export * from './queues.ts';
export * from './services.ts';
export * from './transactions.ts';
