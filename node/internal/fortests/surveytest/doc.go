// Package surveytest tests package survey in simulated clusters. Beside that package's own tests, these
// would make Go compile the node and the test kit a second time.
package surveytest
