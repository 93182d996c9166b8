// Package datastore defines the store scopes, providers and configuration of the legacy API. Legacy programs can also
// store their own objects with NewDataStore.
package datastore
