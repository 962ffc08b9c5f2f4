import test from 'ava';
import { validationScenarios } from './validation-scenarios.ts';

for (const { title, holds } of validationScenarios) test(title, t => t.true(holds()));
