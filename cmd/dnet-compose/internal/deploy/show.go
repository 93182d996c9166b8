package deploy

import "context"

// ps implements the verb ps. Unless only IDs or names are wanted, the list is followed by notes on the services' state,
// even if a part of the list has failed.
func (j *job) ps(ctx context.Context) error {
	services, err := j.selectNamedServices()
	if err != nil {
		return err
	}

	var want scope
	showsDetails := !j.options.quiet && !j.options.onlyServices
	hasFiles := j.project.placement.HasFiles()
	if showsDetails && hasFiles {
		want = scope{images: services, files: services}
	}
	found, err := j.survey(ctx, want)
	if err != nil {
		return err
	}

	err = j.printContainers(ctx)
	if showsDetails && len(services) > 0 {
		j.printStatus(ctx, found, services)
	}

	return err
}
