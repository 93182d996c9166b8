// Package defaultpath has the default directories and files of each operating system:
//
//   - DataDir holds the records, and ExecRoot the files that need not survive a reboot.
//   - ResolvConf is the host's resolver configuration; empty if the system has no such file.
//   - PluginSockets and PluginSpecs return the directories that are searched for plugins.
package defaultpath
