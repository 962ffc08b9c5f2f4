import './preload.ts';

export * from '../jobs/index.ts';
