import './preload.ts';

export * from '../client.ts';
