"""What must hold on the way from one version of an application to the next. Only runs with an upgrade check it."""
