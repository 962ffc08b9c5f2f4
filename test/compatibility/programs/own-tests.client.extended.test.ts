import { testChangedTests } from './own-tests.ts';

testChangedTests('client');
