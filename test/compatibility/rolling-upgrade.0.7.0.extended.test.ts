import { testRollingUpgrade } from './rolling-upgrade.ts';

testRollingUpgrade('0.7.0');
