import test from 'ava';
import { imageCases } from './image-cases.ts';

for (const { title, run } of imageCases) test(title, t => t.notThrowsAsync(async () => run()));
