import test from 'ava';
import { validationScenarios } from './whose-message.ts';

for (const { title, holds } of validationScenarios) test(title, t => t.true(holds()));
