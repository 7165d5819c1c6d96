// Settings that AWS's own tools obey, and that would otherwise be ignored in silence.
extension AWSProfile {
    /// A sentence for each source of credentials that is set, but not supported.
    var ignoredSources: [String] {
        let settings = (try? profile()) ?? [:]
        var found: [String] = []
        if settings.isEmpty, name != "default" {
            let setting = variable("AWS_PROFILE") == nil ? "AWS_DEFAULT_PROFILE" : "AWS_PROFILE"
            found.append("\(setting) is ignored, because the profile '\(name)' does not exist or is empty")
        }
        // AWS's tools prefer this key to the remaining sources too.
        guard variable("AWS_ACCESS_KEY_ID") == nil else { return found }
        for key in ["role_arn", "credential_process", "sso_session", "sso_start_url"] where settings[key] != nil {
            found.append("\(key) in the AWS profile '\(name)' is not supported, and is ignored")
        }
        if variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != nil {
            found.append("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI is not supported, and is ignored")
        }
        return found
    }

    /// A sentence for each setting that asks for another of Amazon's endpoints.
    var ignoredEndpoints: [String] {
        let settings = (try? profile()) ?? [:]
        var names = ["AWS_USE_FIPS_ENDPOINT", "AWS_USE_DUALSTACK_ENDPOINT"].filter { variable($0)?.lowercased() == "true" }
        for key in ["use_fips_endpoint", "use_dualstack_endpoint", "s3.use_dualstack_endpoint"] where settings[key]?.lowercased() == "true"
        {
            names.append("\(key) in the AWS profile '\(name)'")
        }
        return names.map { "\($0) is ignored: name that endpoint in AWS_ENDPOINT_URL_S3" }
    }
}
